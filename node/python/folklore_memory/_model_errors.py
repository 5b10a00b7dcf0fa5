"""Recognises the errors that model providers' clients raise when a call gets no answer."""

import traceback

# Each client's package and base class. LiteLLM's errors derive from OpenAI's.
_API_ERRORS = {
    ("anthropic", "APIError"),
    ("google", "APIError"),
    ("groq", "APIError"),
    ("ollama", "ResponseError"),
    ("openai", "APIError"),
}
# A tool may raise these too, so they count only if they come from a module that sends a model's requests.
_TRANSPORT_ERRORS = {
    ("aiohttp", "ClientError"),
    ("builtins", "ConnectionError"),
    ("builtins", "TimeoutError"),
    ("httpx", "TransportError"),
    ("httpx2", "TransportError"),
    ("requests", "RequestException"),
}
_SENDING_MODULES = {"google.genai._api_client", "ollama._client"}
_BEDROCK_OPERATIONS = {"Converse", "ConverseStream", "InvokeModel", "InvokeModelWithResponseStream"}
_MAX_CAUSES = 8


def is_model_error(error: BaseException) -> bool:
    """Whether a model's API has failed. A framework may have wrapped that in an error of its own."""
    for _ in range(_MAX_CAUSES):
        if _is_from_model_client(error):
            return True
        if error.__cause__ is None:
            break
        error = error.__cause__
    return False


def _is_from_model_client(error: BaseException) -> bool:
    classes = {(base.__module__.partition(".")[0], base.__name__) for base in type(error).__mro__}
    if classes & _API_ERRORS:
        return True
    # All AWS services share botocore's classes.
    if ("botocore", "ClientError") in classes:
        return getattr(error, "operation_name", None) in _BEDROCK_OPERATIONS
    if ("botocore", "BotoCoreError") in classes:
        return "bedrock-runtime" in str(getattr(error, "kwargs", {}).get("endpoint_url"))
    modules = {frame.f_globals.get("__name__") for frame, _ in traceback.walk_tb(error.__traceback__)}
    return bool(classes & _TRANSPORT_ERRORS and modules & _SENDING_MODULES)
