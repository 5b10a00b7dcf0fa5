from .chart import DOCS, Result, draw, read_results, read_table


def test_a_row_of_the_table_is_read() -> None:
    row = "| Kiln, 200 tasks | file | 187 | 93.5 (88 to 99) | -3.5 (-6 to -1) | 1,584 |"
    assert read_results(row) == [Result("Kiln, 200 tasks", "file", 93.5, 88, 99, 1584)]


def test_the_readmes_chart_shows_every_row_of_the_manuals_table() -> None:
    table = read_table()
    results = read_results(table)

    assert len(results) == table.count("\n")
    assert (DOCS / "results.svg").read_text(encoding="utf-8").strip() == draw(results), "see chart.py to redraw it"
