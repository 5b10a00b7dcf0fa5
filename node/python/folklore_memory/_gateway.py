"""Calls a gateway's own routes, such as the one that takes the outcome of a run."""

import logging
import os
import re
import time
from contextlib import closing
from typing import Literal
from uuid import UUID

import httpx

from ._errors import BY_STATUS, FolkloreError, UnavailableError
from ._grades import expected_text, grader_text, outcome_name, score_field
from ._proxy import proxy_for
from ._transport import FIRST_BACKOFF_S, Connections, decode_response, encode_body
from ._types import Json

BASE_URL_VARIABLES = (
    "FOLKLORE_GATEWAY",
    "OPENAI_BASE_URL",
    "ANTHROPIC_BASE_URL",
    "GOOGLE_GEMINI_BASE_URL",
    "AZURE_OPENAI_ENDPOINT",
)
# What every model client can send in a header, within the gateway's limit.
_RUN_NAME = re.compile(r"[!-~]([ -~]{0,198}[!-~])?")
_TOKEN = re.compile(r"[!-~]+")
_MAX_BACKOFF_S = 2

logger = logging.getLogger("folklore_memory")


class Gateway:
    """The address and token of a gateway. See `report_outcome` for the arguments."""

    def __init__(self, base_url: str | httpx.URL | None, token: str | None) -> None:
        self._headers = {"Content-Type": "application/json"}
        if token:
            # httpx would quote a malformed token in its error.
            if not _TOKEN.fullmatch(token.strip()):
                raise ValueError("a token from `folklore token create` has printable ASCII characters only")
            self._headers["Folklore-Token"] = token.strip()
        self._root = _root_url(str(base_url) if base_url else None)
        self.address = httpx.URL(self._root).netloc.decode()
        """The host and port, for messages. The URL's path may hold a token."""

    def connect(self) -> Connections:
        return Connections(os.environ.get("FOLKLORE_CA_FILE"), proxy_for(self._root))

    def verify(self, connections: Connections, timeout: float) -> None:
        """The base URL may be a model provider's own, which must not get what is meant for Folklore."""
        if not _is_gateway(connections.client().get(f"{self._root}/folklore/health", timeout=timeout)):
            raise FolkloreError("that is no Folklore gateway: use the base URL of `folklore gateway`")

    def post(self, connections: Connections, route: str, fields: Json, headers: dict[str, str], timeout: float) -> Json:
        url = f"{self._root}/folklore/{route}"
        response = connections.client().post(
            url, content=encode_body(fields), headers=self._headers | headers, timeout=timeout
        )
        return decode_response(response, source="the gateway")


def report_outcome(
    run: str | int | UUID,
    outcome: Literal["success", "failure"] | bool | float,
    correction: object = "",
    *,
    expected: object = None,
    pass_mark: float | None = None,
    environment: str | None = None,
    gateway: str | httpx.URL | None = None,
    token: str | None = None,
    timeout: float = 10,
    retry_for: float | None = None,
) -> bool:
    """Grade a run through any gateway of its fleet, and return whether its outcome and correction were stored.

    If they were not, a warning is logged, so that an outage does not stop the agent. The call may be repeated.
    Only a malformed argument or a missing base URL raises `ValueError`.

    Args:
        run: The name that the run's model calls had in the header `Folklore-Run`, or any other run's name or id.
        outcome: `True` stands for "success", and `False` for "failure". With `pass_mark`, it is a score.
        correction: What would have been right, in at most 16 KiB, or `None`. Other values are converted to text.
        expected: The right answer, which becomes an example if the bank has those on. Converted to text or JSON.
        pass_mark: The lowest score that is a success.
        environment: What the model calls had in the header `Folklore-Environment`, if anything.
        gateway: The agent's base URL. Defaults to the first that is set of $FOLKLORE_GATEWAY, $OPENAI_BASE_URL,
            $ANTHROPIC_BASE_URL, $GOOGLE_GEMINI_BASE_URL and $AZURE_OPENAI_ENDPOINT.
        token: The token, if the model calls had it in the header `Folklore-Token` and not in their base URL.
        timeout: Seconds to wait for each answer of the gateway.
        retry_for: Seconds to keep trying while the gateway is away or cannot store the grade yet. Defaults to six
            times `timeout`, but at most a minute.
    """
    if isinstance(run, int | UUID):
        run = str(run)
    if not isinstance(run, str) or not _RUN_NAME.fullmatch(run):
        raise ValueError("a run's name has 1 to 200 printable ASCII characters, and no space at either end")
    grade = outcome_name(outcome, pass_mark)
    if grade not in ("success", "failure"):
        raise ValueError(f'the outcome must be "success" or "failure", or a Boolean, not {outcome!r}')
    headers = {"Folklore-Run": run, "Folklore-Outcome": grade}
    if environment:
        if not _RUN_NAME.fullmatch(environment):
            raise ValueError("an environment's name has up to 200 printable ASCII characters")
        headers["Folklore-Environment"] = environment
    target = Gateway(gateway, token)
    texts = {"correction": grader_text(correction) or None}
    if answer := expected_text(expected):
        texts["expected"] = answer
    deadline = time.monotonic() + (min(6 * timeout, 60) if retry_for is None else retry_for)
    try:
        ended = _end_with_retries(target, headers, texts | score_field(outcome, pass_mark), timeout, deadline)
    except (FolkloreError, httpx.HTTPError, OSError) as error:
        logger.warning("The outcome of run %s may not have been stored at %s: %s", run, target.address, error)
        return False
    if warning := ended.get("warning"):
        logger.warning("Run %s: %s", run, warning)
        # A correction that is queued can have a warning too, if older ones are left out.
        return not any(texts.values()) or bool(ended.get("queued") or ended.get("stored"))
    return True


def _root_url(gateway: str | None) -> str:
    base_url = gateway or next(filter(None, map(os.environ.get, BASE_URL_VARIABLES)), None)
    if not base_url:
        raise ValueError("no gateway: pass the agent's base URL as gateway=, or set OPENAI_BASE_URL")
    problem = "the gateway's base URL must look like http://127.0.0.1:7878/v1"
    try:
        url = httpx.URL(base_url)
    except httpx.InvalidURL:
        raise ValueError(problem) from None
    if url.scheme not in ("http", "https") or not url.host:
        raise ValueError(problem)
    return re.sub(r"(/v1(beta)?)?/*$", "", base_url)


def _end_with_retries(gateway: Gateway, headers: dict[str, str], fields: Json, timeout: float, deadline: float) -> Json:
    """A run counts once, however often its grade arrives."""
    backoff = FIRST_BACKOFF_S
    while True:
        try:
            with closing(gateway.connect()) as connections:
                gateway.verify(connections, timeout)
                return gateway.post(connections, "end", fields, headers, timeout)
        except (UnavailableError, httpx.TimeoutException, httpx.NetworkError, httpx.RemoteProtocolError) as error:
            if "CERTIFICATE_VERIFY_FAILED" in str(error) or time.monotonic() + backoff >= deadline:
                raise
        time.sleep(backoff)
        backoff = min(2 * backoff, _MAX_BACKOFF_S)


def _is_gateway(health: httpx.Response) -> bool:
    if BY_STATUS.get(health.status_code) is UnavailableError:
        raise UnavailableError(f"the gateway is unavailable (HTTP {health.status_code})")
    try:
        return health.json()["ok"] is True
    except (ValueError, LookupError, TypeError):
        return False
