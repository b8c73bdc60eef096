/** Stored data leaves an optional field out, and never sets it to `undefined`. */

type WithoutAbsent<Fields> = {
  [Name in keyof Fields as undefined extends Fields[Name] ? never : Name]: Fields[Name];
} & {
  [Name in keyof Fields as undefined extends Fields[Name] ? Name : never]?: Exclude<Fields[Name], undefined>;
};

/** `{ ttlMs: 300, label: undefined }` becomes `{ ttlMs: 300 }`. */
export function withoutAbsent<const Fields extends object>(fields: Fields): WithoutAbsent<Fields>;
export function withoutAbsent(fields: object): object {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined));
}
