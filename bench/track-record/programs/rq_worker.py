"""Runs `rq worker --with-scheduler`, and logs each pass of the scheduler. PYTHONPATH chooses the version."""

import os
import sys
import time

from rq.cli import main
from rq.scheduler import RQScheduler
from sections import section

enqueue_scheduled_jobs = RQScheduler.enqueue_scheduled_jobs


def logged_pass(scheduler: RQScheduler) -> None:
    if not scheduler.acquired_locks:
        enqueue_scheduled_jobs(scheduler)
        return
    with section():
        time.sleep(0.3)
        enqueue_scheduled_jobs(scheduler)


RQScheduler.enqueue_scheduled_jobs = logged_pass

# A standby tries to lead only during its maintenance, between two waits for a job. A wait is the worker's TTL less 15 s.
TRY_EVERY_2_S = ["--maintenance-interval", "2", "--worker-ttl", "17"]
sys.argv = ["rq", "worker", "--url", os.environ["REDIS_URL"], "--with-scheduler", *TRY_EVERY_2_S]
main()
