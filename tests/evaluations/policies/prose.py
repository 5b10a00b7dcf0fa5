"""Words a refund case as a customer's message."""

from random import Random

from ..common.chat import Json

VALUES = [
    ["I paid {amount} euros.", "The bill came to {amount} euros.", "It cost me EUR {amount}."],
    ["It arrived {days_since_delivery} days ago.", "I have had it for {days_since_delivery} days."],
    ["I ordered from you {orders_last_year} times last year.", "Last year I placed {orders_last_year} orders."],
    ["It is from your {category} range.", "I found it under {category}."],
    ["I live in the {region}.", "You delivered it to the {region}."],
]
FLAGS = {
    ("opened", True): ["I have opened the box.", "It is already unpacked."],
    ("opened", False): ["The box is still sealed.", "I never unpacked it."],
    ("loyalty_member", True): ["I have your loyalty card.", "I am in your loyalty club."],
    ("loyalty_member", False): ["I have no loyalty card.", "I never joined your loyalty club."],
    ("gift", True): ["It was meant as a present.", "I bought it as a gift."],
    ("gift", False): ["I bought it for myself.", "It was for my own use."],
}
OPENINGS = ["Hello, I would like to return order {id}.", "Can I get my money back for {id}?", "This is about {id}."]


def refund_message(facts: Json, rng: Random) -> str:
    sentences = [rng.choice(wordings) for wordings in VALUES]
    sentences += [rng.choice(wordings) for (flag, value), wordings in FLAGS.items() if facts[flag] == value]
    rng.shuffle(sentences)
    return " ".join([rng.choice(OPENINGS), *sentences]).format(**facts)
