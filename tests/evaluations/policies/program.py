"""The program that `folklore-sim` starts for each task. It has the benchmark's own process carry out that step."""

import json
import os
import sys
from http.client import HTTPConnection

DRIVER_VARIABLE = "POLICIES_DRIVER"


def main() -> None:
    connection = HTTPConnection(os.environ[DRIVER_VARIABLE])
    connection.request("POST", "/", json.dumps({"model": "step", **json.load(sys.stdin)}))
    response = connection.getresponse()
    if response.status != 200:
        sys.exit(response.read().decode())
    print(json.dumps({"outcome": "success"}))


if __name__ == "__main__":
    main()
