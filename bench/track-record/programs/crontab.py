"""Runs `manage.py crontab` of dramatiq-crontab, with one job each second. PYTHONPATH chooses the version.

GUARD=1 is the correct twin: the job first asks Redis whether the lease is its own.
"""

import os
import signal
import time

import django
from django.conf import settings
from django.core.management import call_command
from sections import section

settings.configure(
    INSTALLED_APPS=["dramatiq_crontab"],
    USE_TZ=True,
    DRAMATIQ_CRONTAB={"REDIS_URL": os.environ["REDIS_URL"]},
)
django.setup()

# The package reads the settings when it is imported.
from dramatiq_crontab import scheduler, utils


def owns_lease_for_another_second() -> bool:
    asked_at = time.monotonic()
    owner, left_ms = utils.redis_client.pipeline().get(utils.lock.name).pttl(utils.lock.name).execute()
    is_owner = owner is not None and owner == utils.lock.local.token
    return is_owner and asked_at + left_ms / 1000 - time.monotonic() >= 1


def job() -> None:
    if os.environ.get("GUARD") and not owns_lease_for_another_second():
        return
    with section():
        time.sleep(0.3)


def has_led() -> bool:
    """The command sets its signal handlers only when it gets the lock."""
    return signal.getsignal(signal.SIGTERM) is not signal.SIG_DFL


scheduler.add_job(job, "interval", seconds=1)

# A standby gives up after 15 s, so it starts again. A former leader exits, as the real command does.
while not has_led():
    call_command("crontab", no_task_loading=True, no_heartbeat=True)
