"""The check of customers' data, with invented customers."""

import os

import pytest

from .customers import check
from .play import Arm

DETAILS = {
    "user_id": "7c41e09b22",
    "email": "ottilie@brandvold.net",
    "phone_number": "617-555-0182",
    "address": "48 Juniper Lane, Tromsø",
    "date_of_birth": "03/14/1987",
}


@pytest.mark.parametrize("rule", [None, "identifiers"])
@pytest.mark.parametrize(("lists_names", "leaks"), [(True, []), (False, ["Waive the fee for summer."])])
def test_only_a_name_that_is_also_a_word_depends_on_the_writer(
    rule: str | None, lists_names: bool, leaks: list[str]
) -> None:
    customers = [{"name": name, **DETAILS} for name in ["Summer Okoro", "Ingrid Porter", "Ottilie Brandvold"]]
    arm = Arm("new bank", os.environ["FOLKLORE_PROGRAM"], customer_data=rule)
    assert check(arm, customers, 1, lists_names=lists_names).leaks == leaks
