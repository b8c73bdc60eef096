# Tests the lock in simulation, so the job needs no Redis. See docs/guides/ci.md in the lab's repository.
name: locks
on: [push]
jobs:
  lock:
    runs-on: ubuntu-latest
    env: { LAB_BACKEND: simulated }
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with: { node-version: 26 }
      - run: npm ci
      - run: npx --no-install redlock-lab explore --strategy ./tests/lock-module.ts --nodes 5 --schedules 110
      - run: npx --no-install vitest run --exclude tests/application.test.ts --exclude tests/service.test.ts
      - uses: actions/upload-artifact@v7
        if: failure()
        with: { name: results, path: redlock-lab-results }
