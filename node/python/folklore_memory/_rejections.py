"""Tells a gateway which of a request's tool results are rejections."""

import re
from collections.abc import Iterable, Mapping

REJECTED_HEADER = "Folklore-Rejected"
STAFF_HEADER = "Folklore-Staff-Approves"
# Servers limit a header's size, and only the latest calls are news to a gateway.
_MAX_CALLS = 32
# Printable ASCII without the comma. Any other id would make the model's client refuse the whole request.
_CALL_ID = re.compile(r"[!-+\--~]{1,128}")


def rejection_headers(call_ids: Iterable[str], *, staff_approves: bool = False) -> dict[str, str]:
    """The headers for the model request that has the results of calls which an approver has rejected.

    The gateway keeps each call, with its result as the reason, as feedback on the run. Empty if there is no call.

    Args:
        call_ids: The ids that the model gave the calls.
        staff_approves: Only staff give the approvals, so a rejection is a correction. Otherwise it is a complaint,
            which sets no rule.
    """
    ids = [call_ids] if isinstance(call_ids, str) else call_ids
    listed = ",".join([it for it in ids if _CALL_ID.fullmatch(it)][-_MAX_CALLS:])
    if not listed:
        return {}
    return {REJECTED_HEADER: listed, STAFF_HEADER: "true" if staff_approves else "false"}


def without_rejections(headers: Mapping[str, str]) -> dict[str, str]:
    return {name: value for name, value in headers.items() if name not in (REJECTED_HEADER, STAFF_HEADER)}
