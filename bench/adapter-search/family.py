"""One lock on one server with a switch for each bug, and its adapter. Arguments: [bug] [watchdog] [fixed TTL in ms].

The watchdog is `none`, `silent`, or `signal` if it reports a loss.
"""

import hashlib
import json
import os
import sys
import time
import uuid
from dataclasses import dataclass, field
from threading import Event, Thread
from typing import Any

from redis import Redis, RedisError
from redis.exceptions import NoScriptError

BUG, WATCHDOG, FIXED_TTL_MS = sys.argv[1:] + ["none", "none", "0"][len(sys.argv) - 1 :]
IF_OWNER = "return redis.call('get', KEYS[1]) == ARGV[1] and redis.call(%s) or 0"
DELETE = IF_OWNER % "'del', KEYS[1]"
RENEW = IF_OWNER % f"'{'expire' if BUG == 'renew-too-long' else 'pexpire'}', KEYS[1], ARGV[2]"


@dataclass
class Lease:
    id: int
    key: str
    owner: str
    ttl_ms: int
    confirmed_at: float = field(default_factory=time.monotonic)
    ended: Event = field(default_factory=Event)
    renewal_stopped: Event = field(default_factory=Event)

    def seconds_left(self) -> float:
        return self.confirmed_at + (0.98 * self.ttl_ms - 5) / 1000 - time.monotonic()


leases: dict[int, Lease] = {}
latest_owners: dict[str, str] = {}


def set_key(lease: Lease) -> Any:
    if BUG == "set-then-expire":
        return redis.setnx(lease.key, lease.owner) and redis.pexpire(lease.key, lease.ttl_ms)
    if BUG == "check-then-set":
        return not redis.exists(lease.key) and redis.set(lease.key, lease.owner, px=lease.ttl_ms)
    return redis.set(lease.key, lease.owner, px=lease.ttl_ms, nx=True)


def delete_key(key: str, owner: str) -> Any:
    if BUG == "get-then-del":
        return redis.get(key) == owner.encode() and redis.delete(key)
    try:
        return redis.evalsha(hashlib.sha1(DELETE.encode()).hexdigest(), 1, key, owner)
    except NoScriptError:
        if BUG == "no-script-fallback":
            raise
        return redis.eval(DELETE, 1, key, owner)


def renew_key(lease: Lease) -> Any:
    if BUG == "renew-unchecked":
        return redis.pexpire(lease.key, lease.ttl_ms)
    return redis.eval(RENEW, 1, lease.key, lease.owner, lease.ttl_ms)


def acquire(lease: Lease) -> bool:
    try:
        if not set_key(lease):
            return False
        has_won = True
    except RedisError:
        has_won = BUG == "error-is-vote"
    if has_won and lease.seconds_left() > 0:
        hold(lease)
        return True
    if BUG == "rollback-del":
        redis.delete(lease.key)
    else:
        delete_key(lease.key, lease.owner)
    return False


def hold(lease: Lease) -> None:
    if BUG == "shared-timer":
        for other in list(leases.values()):
            other.renewal_stopped.set()
    leases[lease.id] = lease
    latest_owners[lease.key] = lease.owner
    if WATCHDOG != "none":
        Thread(target=keep_renewing, args=(lease,), daemon=True).start()
    if WATCHDOG == "signal":
        Thread(target=watch_deadline, args=(lease,), daemon=True).start()


def keep_renewing(lease: Lease) -> None:
    while not lease.renewal_stopped.wait(lease.ttl_ms / 3000):
        sent_at = time.monotonic()
        try:
            is_renewed = renew_key(lease)
        except RedisError:
            if BUG != "renew-error-is-ok":
                continue
            is_renewed = True
        if not is_renewed or (WATCHDOG == "signal" and lease.seconds_left() <= 0):
            lose(lease)
        lease.confirmed_at = sent_at


def watch_deadline(lease: Lease) -> None:
    while not lease.ended.wait(lease.seconds_left()):
        if lease.seconds_left() <= 0:
            lose(lease)


def lose(lease: Lease) -> None:
    if WATCHDOG == "signal" and not lease.ended.is_set():
        send(type="lost", lease=lease.id)
    stop(lease)


def stop(lease: Lease) -> None:
    lease.ended.set()
    lease.renewal_stopped.set()


def release(lease: Lease) -> Any:
    if BUG != "stop-after-release":
        stop(lease)
    if BUG == "del-if-time-left":
        return lease.seconds_left() > 0 and redis.delete(lease.key)
    is_deleted = delete_key(lease.key, latest_owners[lease.key] if BUG == "owner-in-map" else lease.owner)
    stop(lease)
    return is_deleted


def handle(request: dict[str, Any]) -> dict[str, Any]:
    if request["type"] == "release":
        return {"type": "ok" if release(leases.pop(request["lease"])) else "refused"}
    owner = f"process-{os.getpid()}" if BUG == "owner-is-process" else uuid.uuid4().hex
    ttl_ms = int(FIXED_TTL_MS) or request["ttlMs"]
    if not acquire(Lease(request["id"], f"lock:{request['resource']}", owner, ttl_ms)):
        return {"type": "refused"}
    return {"type": "ok", "validUntilMs": None} if WATCHDOG == "signal" else {"type": "ok"}


def answer(request: dict[str, Any]) -> None:
    try:
        send(id=request["id"], **handle(request))
    except RedisError as error:
        send(id=request["id"], type="error", definite=False, message=repr(error))


def send(**message: Any) -> None:
    os.write(1, json.dumps(message).encode() + b"\n")


send(type="hello", protocol=1, topology="single", concurrent=True)
init = json.loads(input())
timeout = init["nodeTimeoutMs"] / 1000
redis = Redis.from_url(init["urls"][0], socket_timeout=timeout, socket_connect_timeout=timeout)
Redis.from_url(init["urls"][0]).script_load(DELETE)
send(type="ok", id=init["id"])
for line in sys.stdin:
    Thread(target=answer, args=(json.loads(line),), daemon=True).start()
