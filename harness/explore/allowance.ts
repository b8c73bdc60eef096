export * from "../model/plan/allowance.ts";
