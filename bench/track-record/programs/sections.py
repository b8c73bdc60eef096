"""The lines that tell the lab when a scheduler works."""

import json
from contextlib import contextmanager
from datetime import datetime, timezone
from typing import Iterator


def say(what: str) -> None:
    now = datetime.now(timezone.utc).isoformat(timespec="milliseconds")
    print(json.dumps({"lock": what, "resource": "scheduler", "time": now}), flush=True)


@contextmanager
def section() -> Iterator[None]:
    say("enter")
    try:
        yield
    finally:
        say("leave")
