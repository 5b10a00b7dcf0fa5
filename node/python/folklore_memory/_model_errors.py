"""Recognises the errors that model providers' clients raise when a call gets no answer."""

# Each client's package and base class. LiteLLM's errors derive from OpenAI's.
_API_ERRORS = {
    ("anthropic", "APIError"),
    ("google", "APIError"),
    ("groq", "APIError"),
    ("ollama", "ResponseError"),
    ("openai", "APIError"),
}
_MAX_CAUSES = 8


def is_model_error(error: BaseException) -> bool:
    """Whether a model's API has failed. A framework may have wrapped that in an error of its own."""
    for _ in range(_MAX_CAUSES):
        if any((base.__module__.partition(".")[0], base.__name__) in _API_ERRORS for base in type(error).__mro__):
            return True
        if error.__cause__ is None:
            break
        error = error.__cause__
    return False
