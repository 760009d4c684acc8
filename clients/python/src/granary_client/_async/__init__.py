"""The asynchronous client, for asyncio and trio. `unasync.py` generates `_sync` from it."""
