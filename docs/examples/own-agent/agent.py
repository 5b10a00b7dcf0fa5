"""Routes one support ticket, and grades the answer."""

import json
import os
import sys
from urllib.request import Request, urlopen

task = json.load(sys.stdin)
messages = [
    {"role": "system", "content": "You route support tickets. Answer with the name of a desk."},
    {"role": "user", "content": task["task"]},
]
body = json.dumps({"model": "scripted", "messages": messages}).encode()
headers = {"Content-Type": "application/json", "Folklore-Run": os.environ["FOLKLORE_RUN"]}
with urlopen(Request(os.environ["OPENAI_BASE_URL"] + "/chat/completions", body, headers)) as response:
    answer = json.load(response)["choices"][0]["message"]["content"]

if answer == task["desk"]:
    print(json.dumps({"outcome": "success"}))
else:
    correction = f"A ticket about {task['topic']} goes to the {task['desk']} desk."
    print(json.dumps({"outcome": "failure", "correction": correction}))
