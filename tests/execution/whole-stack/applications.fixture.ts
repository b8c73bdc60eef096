/** A small application in the manner of NestJS, which throws while it loads unless its decorator metadata is right. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import type { LockFolder } from "./locks.fixture.ts";

/** @returns a wrapper that lies outside the folder of the tsconfig. */
export function writeDecoratedApp({ folder, lock, write }: LockFolder, name: string): string {
  mkdirSync(join(folder, name), { recursive: true });
  const compilerOptions = { experimentalDecorators: true, emitDecoratorMetadata: true };
  write(`${name}/base.json`, JSON.stringify({ compilerOptions }));
  write(`${name}/tsconfig.json`, '{ "extends": "./base.json", /* a comment */ }');
  write(`${name}/store.ts`, "export class Store {} export enum Kind { Paid = 'paid' }");
  write(
    `${name}/database.ts`,
    "export interface Options { ttl: number }; throw new Error('only a type is needed');",
  );
  write(`${name}/only-types.d.ts`, "export default interface Shape {}");
  write(`${name}/settings.ts`, "process.exit(1); export class Settings {}");
  write(`${name}/clock.ts`, "export default class Clock {}");
  const top = `
    import "reflect-metadata";
    import { Kind, Store as Kept } from "./store";
    import { Options } from "./database";
    import Shape from "./only-types";
    import { Settings } from "./settings";
    import Clock from "./clock";
    const mark = (..._: unknown[]) => {};
    @mark class Billing { static script = require.resolve("./base.json"); constructor(store: Kept, @mark options: Options, kind: Kind, shape: Shape) {} }
    @mark class Stubbed { @mark clock: Clock; @mark own: Settings; constructor(settings: Settings) {} }
    if (Reflect.getMetadata("design:type", Stubbed.prototype, "clock").name !== "Clock") throw new Error("wrong type");
    const [store, options, kind] = Reflect.getMetadata("design:paramtypes", Billing);
    if (store !== Kept || options !== Object || kind !== String || Billing.name !== "Billing") throw new Error("wrong metadata");`;
  lock({ top }, `${name}/billing.ts`);
  return write(`${name}.mjs`, `export { create } from "./${name}/billing.ts";`);
}
