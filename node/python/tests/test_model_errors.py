"""A model's outage is told from a tool's error of the same class."""

from types import FunctionType

import httpx
import pytest

from folklore_memory._model_errors import is_model_error


def throw(error: Exception) -> None:
    raise error


@pytest.mark.parametrize(
    ("module", "kind", "expected"),
    [
        ("google.genai._api_client", httpx.RemoteProtocolError, True),
        ("google.genai._api_client", ValueError, False),
        ("shop.tools", httpx.RemoteProtocolError, False),
    ],
)
def test_a_lost_connection_counts_only_in_a_models_client(module: str, kind: type[Exception], expected: bool) -> None:
    with pytest.raises(kind) as caught:
        FunctionType(throw.__code__, {"__name__": module})(kind("lost"))
    assert is_model_error(caught.value) == expected


def test_bedrock_is_told_from_other_aws_services() -> None:
    errors = pytest.importorskip("botocore.exceptions")
    assert is_model_error(errors.ClientError({}, "Converse"))
    assert is_model_error(errors.ReadTimeoutError(endpoint_url="https://bedrock-runtime.example/model/m/converse"))
    assert not is_model_error(errors.ClientError({}, "GetObject"))
    assert not is_model_error(errors.ReadTimeoutError(endpoint_url="https://s3.example/orders"))
