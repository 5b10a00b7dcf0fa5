"""`python -m pytest` with a cheaper start, which the runner pays once for each job."""

import gc
import sys


class CollectGarbageInTests:
    """A plugin that enables the collector after the imports, and exempts their objects from it."""

    def pytest_collection_finish(self) -> None:
        gc.freeze()
        gc.enable()


def main() -> int:
    gc.disable()
    # httpx imports its optional command line, and with it click and rich. `None` marks a module as missing.
    sys.modules["httpx._main"] = None  # type: ignore[assignment]
    import pytest

    return pytest.main(plugins=[CollectGarbageInTests()])


if __name__ == "__main__":
    sys.exit(main())
