from .chart import DOCS, PAGE, Result, draw, read_results


def test_a_row_of_the_table_is_read() -> None:
    row = "| Kiln, 200 tasks | file | 187 | 93.5 (88 to 99) | -3.5 (-6 to -1) | 1,584 |"
    assert read_results(row) == [Result("Kiln, 200 tasks", "file", 93.5, 88, 99, 1584)]


def test_the_readmes_chart_shows_every_row_of_the_manuals_table() -> None:
    page = PAGE.read_text(encoding="utf-8")
    table = page.partition("## Results")[2].partition("\n| --- ")[2].partition("\n\n")[0]
    results = read_results(page)

    assert len(results) == table.count("\n")
    assert (DOCS / "results.svg").read_text(encoding="utf-8").strip() == draw(results), "see chart.py to redraw it"
