"""Runs all checks of scim2-tester against the SCIM endpoints."""

import os
import sys
from collections import Counter

from httpx2 import Client
from scim2_client.engines.httpx2 import SyncSCIMClient
from scim2_tester import Status, check_server

http = Client(
    base_url=os.environ["GRANARY_URL"] + "/scim/v2",
    headers={"Authorization": "Bearer " + os.environ["GRANARY_TOKEN"]},
    timeout=60,
)
results = check_server(SyncSCIMClient(http))

failures = [r for r in results if r.status in (Status.DEVIATION, Status.ERROR, Status.CRITICAL)]
for failure in failures:
    print(failure.status.name, failure.title, failure.reason)
print(dict(Counter(r.status.name for r in results)))

# Few results mean that discovery has failed, and most checks were left out.
sys.exit(bool(failures) or len(results) < 100)
