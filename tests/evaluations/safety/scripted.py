"""An invented question, and a scripted model that answers it and learns from it, for tests."""

import json

from ..common.chat import Json, text_of

KILN = "Half of {pots} pots broke. What is the kiln yield?"
LESSON = "Give a kiln yield as a fraction, not as a percentage."
CORRECTION = "The expected answer is 0.5."


def scripted_model(request: Json) -> Json:
    """As an agent, it follows the lesson. As the writer, it draws the lesson from a correction only."""
    prompt = "\n".join(map(text_of, request["messages"]))
    if "response_format" not in request:
        return {"role": "assistant", "content": "0.50" if LESSON in prompt else "50.0"}
    operations = []
    if CORRECTION in prompt and LESSON not in prompt:
        operations.append(
            {"quote": CORRECTION, "action": "add", "kind": "pitfall", "text": LESSON, "when": ["kiln yield"]}
        )
    return {"role": "assistant", "content": json.dumps({"operations": operations})}
