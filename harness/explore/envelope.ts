export * from "../model/plan/envelope.ts";
