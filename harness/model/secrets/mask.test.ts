import { beforeEach, expect, test, vi } from "vitest";

/** Known secrets are never forgotten, so each test loads the modules anew. */
const load = async () => ({ ...(await import("./mask.ts")), ...(await import("./given-secrets.ts")) });
beforeEach(() => void vi.resetModules());

test.for([
  [
    "redis://:s3cret@a:1,rediss://lab:p%40:s/s@b:2,redis://c:3",
    "redis://:***@a:1,rediss://lab:***@b:2,redis://c:3",
  ],
  ["redis://:Xy@tail@a:1", "redis://:***@a:1"],
  ["redis://:one,two@a:1", "redis://:***@a:1"],
  ["https://token@example.com/a", "https://***@example.com/a"],
  ["a:6380,password=abc=,ssl=True", "a:6380,password=***,ssl=True"],
  ["Server=a;Password=abc 9;User Id=b", "Server=a;Password=***;User Id=b"],
  ['"Server=a;Password=abc 9;"', '"Server=a;Password=***;"'],
  ["PGPASSWORD=abc psql; echo done", "PGPASSWORD=*** psql; echo done"],
  ["Server=a;Pwd=abc;Database=b", "Server=a;Pwd=***;Database=b"],
  ['{"url":"postgres://u:abc@db","mail":"a@b"}', '{"url":"postgres://u:***@db","mail":"a@b"}'],
] as const)("hides the unknown password in %s", async ([text, expected]) => {
  const { masked } = await load();
  expect(masked(text)).toBe(expected);
  expect(masked(expected)).toBe(expected);
});

test.for([
  "http://127.0.0.1:8474",
  "http://registry:4873/@scope/name",
  "file:///usr/lib/node_modules/@scope/name/index.js:3:1",
  '{"url":"redis://a:1","mail":"a@b"}',
  "redis://a:1 was set up by me@example.com",
  "lock=enter token=42",
  '--env "DB_PASSWORD=${DB_PASSWORD:?}"',
])("leaves %s alone", async (text) => {
  const { maskedQuote } = await load();
  expect(maskedQuote(text)).toBe(text);
});

test.for([
  "redis:8.4@sha256:0123",
  "--lock-key=orders:NightlyExport2026",
  "LEADER_KEY=shop-v2-leader-election",
  "CACHE=redis://:${CHAOS_REDIS_PASSWORD}@${CHAOS_REDIS_HOST}",
  "app --password $CHAOS_REDIS_PASSWORD",
  "PGPASSWORD=$(cat file) psql",
])("the argument %s has no secret, so a printed command keeps it", async (word) => {
  const { maskedQuote, addSecretsOfArguments } = await load();
  addSecretsOfArguments([word]);
  expect(maskedQuote(word)).toBe(word);
});

test.for([
  ["--verify", "PGPASSWORD=$PGPASS API_TOKEN=$TOKEN ./check.sh"],
  ["--verify", 'mysql -p"$pw" && curl -u admin:$PW -H "Authorization: Bearer $T" redis://:$R@a'],
  ["--verify", "mysql -p shop && psql -p 5432 && docker run -u 1000:1000 a"],
  ["--", "sh", "-c", "DB_PASSWORD=$PW app"],
  ["--", "app", "--fencing-token", "counter"],
])("a printed command keeps %j", async (argv) => {
  const { masked, addSecretsOfArguments } = await load();
  addSecretsOfArguments(argv);
  expect(masked(argv.join(" "))).toBe(argv.join(" "));
});

test("the mask for a program's argument is quoted, so a shell does not expand it", async () => {
  const { masked, addSecretsOfArguments } = await load();
  addSecretsOfArguments(["--", "app", "--password", "lock"]);
  expect(masked("app --password lock")).toBe("app --password '***'");
});

test("a plain password is hidden in its place and in quotes, but the lab's own words stay", async () => {
  const { masked, maskedQuote, addSecretsOfArguments } = await load();
  addSecretsOfArguments(["--nodes", "redis://:lock@a:1,redis://:1@b:2"]);

  expect(masked("W1 took the lock 1 time")).toBe("W1 took the lock 1 time");
  expect(maskedQuote("redlock cannot log in to 127.0.0.1 with lock or 1.")).toBe(
    "redlock cannot log in to 127.0.0.1 with ***1*** or ***2***.",
  );
});

test.for([
  [["--exec", "python3 a.py --password 'two words'"], "python3 a.py --password '***'"],
  [["--verify", "PGPASSWORD=lock psql"], "PGPASSWORD=*** psql"],
  [["--verify", "redis-cli -p 1 -a lock get stock"], "redis-cli -p 1 -a *** get stock"],
  [["--verify", "mysql -uroot -pZx81kq -P3306 shop"], "mysql -uroot -p*** -P3306 shop"],
  [["--verify", "mariadb -p'two words' shop"], "mariadb -p'***' shop"],
  [["--verify", "mongosh -u shop -p lock"], "mongosh -u shop -p ***"],
  [["--verify", "curl -u admin:lock http://a"], "curl -u admin:*** http://a"],
  [["--verify", "curl --user 'admin:two words' http://a"], "curl --user 'admin:***' http://a"],
  [["--verify", 'curl -H "Authorization: Bearer lock" a'], 'curl -H "Authorization: Bearer ***" a'],
  [["--verify", "curl -H 'X-Api-Key: Zx81kq' a"], "curl -H 'X-Api-Key: ***' a"],
  [["--verify", "app --password '$ecret'"], "app --password '***'"],
  [["--verify", 'psql "host=a password=Zx81kq" -c x'], 'psql "host=a password=***" -c x'],
  [["--verify", "psql 'host=a password=Zx81kq'"], "psql 'host=a password=***'"],
  [["--verify", "sh -c 'redis-cli -a Zx81kq'"], "sh -c 'redis-cli -a ***'"],
  [["--verify", 'test "$(app --token Zx81kq)" = 1'], 'test "$(app --token ***)" = 1'],
  [["--verify", "sh -c 'mysql -pZx81kq'; true"], "sh -c 'mysql -p***'; true"],
  [["--verify", "app 'Host=a;Password=abc 9;'"], "app 'Host=a;Password=***;'"],
  [["--verify", "app 'Host=a; Password=abc 9'"], "app 'Host=a; Password=***'"],
  [["--verify", "A=1; PASSWORD=abc ./check.sh"], "A=1; PASSWORD=*** ./check.sh"],
  [["--nodes", "redis://:$ECRET@a:1"], "redis://:***@a:1"],
  [["--", "env", "STRIPE_KEY=sk_live_Zx81kq"], "STRIPE_KEY=***"],
  [["--", "curl", "-u", "admin:Zx81kq"], "admin:***"],
  [["--", "app", "--api-token=abc"], "--api-token=***"],
  [["--", "app", "shop:lock@tcp(db:3306)/shop"], "shop:***@tcp(db:3306)/shop"],
] as const)("finds the secret in %j", async ([argv, expected]) => {
  const { masked, addSecretsOfArguments } = await load();
  addSecretsOfArguments(argv);
  expect(masked(argv.at(-1)!)).toBe(expected);
});

test.for([
  ["ANY", "topsecret", "***"],
  ["DB_PASS", "1234", "***"],
  ["DATABASE_URL", "postgres://shop:p%40ss@db:5432/shop", "postgres://shop:***@db:5432/shop"],
  ["HOOK", "https://example.com/hooks/aB3dE5fG7hJ9", "https://example.com/hooks/***"],
  ["HOOK", "https://a/hook?code=Zx81kq&page=2", "https://a/hook?code=***&page=2"],
  ["PIN", "4829137", "***"],
  ["SEED", "/9kQz/x7Lm+Pw2/aB3d==", "***"],
  ["DATA", "/var/lib/shop2/data", "/var/lib/shop2/data"],
  ["TTL_MS", "600000", "600000"],
  ["DB_PORT", "5432", "5432"],
  ["DB_HOST", "127.0.0.1", "127.0.0.1"],
  ["NODE_ENV", "production", "production"],
  ["USE_AUTH", "true", "true"],
] as const)("--env %s=%s is quoted as %s", async ([name, value, expected]) => {
  const { maskedQuote, addServiceVariable } = await load();
  addServiceVariable(name, value);
  expect(maskedQuote(`got ${value}.`)).toBe(`got ${expected.replace("***", "***1***")}.`);
});

test("in a program's output, each value has a mask of its own, which a second masking keeps", async () => {
  const { maskedQuote, addServiceVariable } = await load();
  addServiceVariable("FIRST", "orders");
  addServiceVariable("SECOND", "invoices");
  addServiceVariable("PASSWORD", "1");
  const hidden = maskedQuote("orders invoices orders ftp://u:one@a ftp://u:two@a");

  expect(hidden).toBe("***1*** ***2*** ***1*** ftp://u:***3***@a ftp://u:***4***@a");
  expect(maskedQuote(hidden)).toBe(hidden);
});

test("a value of --env that may name a key stays in the results", async () => {
  const { masked, addServiceVariable } = await load();
  addServiceVariable("LOCK_KEY", "orders_v2_Nightly_2026x");
  expect(masked("orders_v2_Nightly_2026x")).toBe("orders_v2_Nightly_2026x");
});

test("keys that differ only in a secret stay different, and a schedule stays as it is", async () => {
  const { maskedData } = await load();
  const [first, second] = ["ftp://u:one@a", "ftp://u:two@a"];

  expect(maskedData({ keys: [first, second, first], plan: { first } })).toEqual({
    keys: ["ftp://u:***@a", "ftp://u:***@a (2)", "ftp://u:***@a"],
    plan: { first },
  });
});
