"""The live trial's stand-in client, on this trial's runs."""

import json
import sys
from unittest.mock import patch

from ..live import client
from ..live.machine import HarnessError
from .trial import LibraryTrial

if __name__ == "__main__":
    try:
        with patch.object(client, "Trial", LibraryTrial):
            client.main(*sys.argv[1:])
    except (HarnessError, json.JSONDecodeError) as error:
        sys.exit(f"error: {error}")
