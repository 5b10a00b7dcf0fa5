"""An invented agent, its playbook and its tasks. Only their lengths matter to a cache."""

SYSTEM = "You work in the back office of a boatyard. Answer each request from its database, in one short sentence."

TABLES = {
    "repairs": ("yard_jobs", "part", "closed_on"),
    "berths": ("harbour_slots", "pontoon", "vacated_on"),
    "invoices": ("ledger_lines", "account", "paid_on"),
    "deliveries": ("goods_in", "supplier", "checked_on"),
    "launches": ("crane_bookings", "slip", "lifted_on"),
    "surveys": ("hull_reports", "finding", "signed_on"),
    "shifts": ("crew_rota", "workshop", "ended_on"),
    "quotes": ("open_offers", "trade", "accepted_on"),
}

PLAYBOOK = {
    f"Finding {subject}": (
        f"The {subject} are in the table `{table}`, so there is no need to list the tables first.\n"
        f"To count {subject} of one kind, filter by the column `{kind}`, whose values are in lower case.\n"
        f"A row of `{table}` is still open while `{date}` is empty. Dates there have no time of day.\n"
        f"Ask for all {subject} in one query. Reading them row by row takes a turn for each."
    )
    for subject, (table, kind, date) in TABLES.items()
}

TASKS = [
    "How many repairs of rudders are still open?",
    "List the berths on the north pontoon that were vacated in May.",
    "Which invoices for winter storage have not been paid?",
    "Count last week's deliveries that nobody has checked.",
    "Are any launches booked for the east slip tomorrow?",
    "Find the surveys that mention osmosis.",
    "Who has open shifts in the paint workshop?",
    "Sum up the quotes for rigging that were accepted this year.",
]
