/** The tables and statements of the shop workload, which model/workload/shop.ts specifies. */
import { z } from "zod";
import { SHOP_TOTALS_SCHEMA } from "../../../../model/history/event-schema.ts";
import { type ShopTotals, UNITS_PER_ITEM } from "../../../../model/workload/shop.ts";
import type { PostgresSession, Statement } from "./session.ts";

/** Each write adds an item and a job this far ahead, so the work never runs out. */
const BACKLOG = 100;

export const SHOP_TABLES = `
  create table stock (
    item int primary key, quantity int not null default ${UNITS_PER_ITEM}, version int not null default 0);
  create table sales (item int not null);
  create table jobs (job int primary key, done boolean not null default false, version int not null default 0);
  create table job_runs (job int not null, idempotency_key int unique);
  insert into stock select generate_series(1, ${BACKLOG});
  insert into jobs select generate_series(1, ${BACKLOG});`;

export const READING_SCHEMA = z.object({
  item: z.int(),
  quantity: z.int(),
  item_version: z.int(),
  job: z.int(),
  job_version: z.int(),
});

export type Reading = z.infer<typeof READING_SCHEMA>;

export function readSql(locking: "for update" | "" = ""): string {
  return `
    select item, quantity, s.version as item_version, job, j.version as job_version
    from (select * from stock where quantity > 0 order by item limit 1 ${locking}) s,
         (select * from jobs where not done order by job limit 1 ${locking}) j`;
}

/** If an update matches no row, its insert violates NOT NULL and the whole statement rolls back. */
function writeSql(stockCondition: string, jobCondition: string): string {
  return `
    with sold as (
           update stock set quantity = $2, version = version + 1 where item = $1 ${stockCondition} returning item),
         ran as (update jobs set done = true, version = version + 1 where job = $3 ${jobCondition} returning job),
         sale as (insert into sales values ((select item from sold))),
         next_item as (insert into stock select item + ${BACKLOG} from sold on conflict do nothing),
         next_job as (insert into jobs select job + ${BACKLOG} from ran on conflict do nothing)
    insert into job_runs values ((select job from ran))`;
}

/** Correct only under mutual exclusion. */
export function plainWrite({ item, quantity, job }: Reading): Statement {
  return { name: "plain", text: writeSql("", ""), values: [item, quantity - 1, job] };
}

function versionedWrite(reading: Reading): Statement {
  return {
    name: "versioned",
    text: writeSql("and version = $4", "and version = $5"),
    values: [reading.item, reading.quantity - 1, reading.job, reading.item_version, reading.job_version],
  };
}

function idempotentWrite({ job }: Reading): Statement {
  const text = `
    with ran as (insert into job_runs (job, idempotency_key) values ($1, $1) returning job),
         next_job as (insert into jobs select job + ${BACKLOG} from ran)
    update jobs set done = true where job = (select job from ran)`;
  return { name: "idempotent", text, values: [job] };
}

/** `quorum` has two standbys, and a commit waits for either. The other two have one standby. */
export type Replication = "async" | "sync" | "quorum";

/** How a client without a separate lock keeps the rows correct. */
export interface Technique {
  readonly locksRows: boolean;
  readonly servesStock: boolean;
  readonly write: (reading: Reading) => Statement;
  /** The servers' configuration, if it is not one durable server. */
  readonly standby?: Replication;
  readonly skipsFsync?: true;
}

const ROW_LOCK: Technique = { locksRows: true, servesStock: true, write: plainWrite };

export const TECHNIQUES: ReadonlyMap<string, Technique> = new Map<string, Technique>([
  ["postgres-row", ROW_LOCK],
  ["postgres-row-async", { ...ROW_LOCK, standby: "async" }],
  ["postgres-row-sync", { ...ROW_LOCK, standby: "sync" }],
  ["postgres-row-quorum", { ...ROW_LOCK, standby: "quorum" }],
  ["postgres-row-unsynced", { ...ROW_LOCK, skipsFsync: true }],
  ["postgres-optimistic", { locksRows: false, servesStock: true, write: versionedWrite }],
  // A unique key rejects a repeated operation. Two sales of one item are different operations.
  ["postgres-unique", { locksRows: false, servesStock: false, write: idempotentWrite }],
]);

const TOTALS = `
  select
    (select json_build_object(
       'sales', sum(sold),
       'lostUpdates', sum(sold - (${UNITS_PER_ITEM} - quantity)),
       'oversold', sum(greatest(0, sold - ${UNITS_PER_ITEM})))
     from (select quantity, count(sales.item) as sold
           from stock left join sales on sales.item = stock.item group by stock.item) items) as stock,
    (select json_build_object('runs', count(*), 'duplicates', count(*) - count(distinct job)) from job_runs) as jobs`;

export async function countRows(session: PostgresSession): Promise<ShopTotals> {
  return SHOP_TOTALS_SCHEMA.parse(await session.query({ text: TOTALS }));
}
