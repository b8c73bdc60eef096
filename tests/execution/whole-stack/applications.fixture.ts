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
  write(`${name}/store.ts`, "export class Store {} export interface Options { ttl: number }");
  write(`${name}/only-types.d.ts`, "export default interface Shape {}");
  const top = `
    import "reflect-metadata";
    import { Options, Store as Kept } from "./store";
    import Shape from "./only-types";
    const mark = (..._: unknown[]) => {};
    @mark class Billing { url = import.meta.url; constructor(store: Kept, @mark options: Options, @mark shape: Shape) {} }
    const [store, options] = Reflect.getMetadata("design:paramtypes", Billing);
    if (store !== Kept || options !== Object) throw new Error("wrong metadata");`;
  lock({ top }, `${name}/billing.ts`);
  return write(`${name}.mjs`, `export { create } from "./${name}/billing.ts";`);
}
