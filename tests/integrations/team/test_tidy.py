"""A tidy pass and its undo reach the team through the git remote."""

import json


def test_a_curators_undo_returns_a_lesson_to_its_author(owner, member):
    north = member("north")
    texts = ["Run make proto in a fresh clone.", "The stubs are written by make proto."]
    ids = [north.json("teach", "--when", "shop_pb2", text)["id"] for text in texts]

    def sync():
        for machine in north, owner, north:
            machine.folklore("team", "sync")

    sync()
    owner.json("tidy", "--apply", "-", "--yes", stdin=json.dumps({"changes": [{"ids": ids}]}))
    sync()
    assert north.titles() == {texts[0]}
    owner.json("tidy", "--undo")
    sync()
    assert north.titles() == set(texts)
    assert north.json("withdraw", ids[0])["standing"]["state"] == "withdrawn"
