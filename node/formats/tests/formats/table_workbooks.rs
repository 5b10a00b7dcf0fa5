//! Tables in XLSX workbooks.

use std::io::Cursor;

use folklore_formats::table::{CaseTable, Mapping};
use zip::{ZipWriter, write::SimpleFileOptions};

use super::{
    table_cases::{flags, try_cases},
    *,
};

/// Style 1 is a date, 2 has five digits, and 3 has two decimals.
const STYLES: &str = r#"<styleSheet><numFmts><numFmt numFmtId="164" formatCode="00000"/></numFmts><cellXfs>
    <xf numFmtId="0"/><xf numFmtId="14"/><xf numFmtId="164"/><xf numFmtId="2"/></cellXfs></styleSheet>"#;
const RELATIONSHIP: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";

/// Takes each sheet's name and the XML of its rows or of the whole sheet, and the number of shared strings in thousands.
fn workbook(sheets: &[(&str, String)], strings: usize) -> Vec<u8> {
    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    let mut add = |name: &str, xml: &str| {
        zip.start_file(name, SimpleFileOptions::default()).unwrap();
        zip.write_all(xml.as_bytes()).unwrap();
    };
    let mut names = String::new();
    let mut links = String::new();
    for (at, (name, rows)) in sheets.iter().enumerate() {
        names.push_str(&format!(r#"<sheet name="{name}" sheetId="{at}" r:id="s{at}"/>"#));
        links.push_str(&format!(
            r#"<Relationship Id="s{at}" Type="{RELATIONSHIP}/worksheet" Target="worksheets/{at}.xml"/>"#
        ));
        let content =
            if rows.contains("<sheetData>") { rows.clone() } else { format!("<sheetData>{rows}</sheetData>") };
        add(&format!("xl/worksheets/{at}.xml"), &format!("<worksheet>{content}</worksheet>"));
    }
    let root = format!(r#"<Relationship Id="w" Type="{RELATIONSHIP}/officeDocument" Target="xl/workbook.xml"/>"#);
    add("_rels/.rels", &format!("<Relationships>{root}</Relationships>"));
    add("xl/_rels/workbook.xml.rels", &format!("<Relationships>{links}</Relationships>"));
    // Like the libraries that write workbooks, this one leaves formulas to the program that opens the file.
    let content = format!(r#"<sheets>{names}</sheets><calcPr fullCalcOnLoad="1"/>"#);
    add("xl/workbook.xml", &format!(r#"<workbook xmlns:r="{RELATIONSHIP}">{content}</workbook>"#));
    add("xl/styles.xml", STYLES);
    add("xl/sharedStrings.xml", "<sst>");
    let thousand = "<si><t>a</t></si>".repeat(1_000);
    for _ in 0..strings {
        zip.write_all(thousand.as_bytes()).unwrap();
    }
    zip.write_all(b"</sst>").unwrap();
    zip.finish().unwrap().into_inner()
}

fn text(cell: &str) -> String {
    format!(r#"<c t="inlineStr"><is><t>{cell}</t></is></c>"#)
}

fn rows(rows: &[&[&str]]) -> String {
    rows.iter().map(|cells| format!("<row>{}</row>", cells.iter().copied().map(text).collect::<String>())).collect()
}

fn cases(bytes: &[u8]) -> Result<CaseTable, String> {
    try_cases(bytes, &Mapping::default())
}

fn pairs(table: &CaseTable) -> Vec<(&str, &str)> {
    table.cases.iter().map(|case| (case.task.as_str(), case.expected.as_deref().unwrap())).collect()
}

#[test]
fn a_merged_cell_holds_for_each_of_its_rows() {
    let data = rows(&[&["Invoices"], &["input", "expected"], &["diesel", "Fuel"], &["petrol", ""], &["oil", ""]]);
    let merged = r#"<mergeCells><mergeCell ref="A1:B1"/><mergeCell ref="B3:B4"/></mergeCells>"#;
    let table = cases(&workbook(&[("May", format!("<sheetData>{data}</sheetData>{merged}"))], 0)).unwrap();
    assert_eq!(pairs(&table), [("diesel", "Fuel"), ("petrol", "Fuel")]);
    assert_eq!(table.ungraded, ["row 5"]);
}

#[test]
fn hidden_rows_and_columns_are_left_out_and_reported_unless_a_flag_names_them() {
    let shown = rows(&[&["Goods", "Note", "Expected"], &["diesel", "ask Fuel", "Fuel"]]);
    let hidden = rows(&[&["tea", "old", "Food"]]).replace("<row>", r#"<row hidden="1">"#);
    let hiding = |column: usize| {
        let columns = format!(r#"<cols><col min="{column}" max="{column}" hidden="true"/></cols>"#);
        workbook(&[("R&amp;D", format!("{columns}<sheetData>{shown}{hidden}</sheetData>"))], 0)
    };
    let table = cases(&hiding(2)).unwrap();
    assert_eq!(pairs(&table), [("diesel", "Fuel")]);
    assert!(table.warnings[0].contains("(1 in all, first row 3)"), "{:?}", table.warnings);
    assert!(table.warnings[1].contains("Hidden columns were left out ('Note')"), "{:?}", table.warnings);

    assert!(cases(&hiding(3)).unwrap_err().contains("hidden columns ('Expected')"));
    assert_eq!(pairs(&try_cases(hiding(3), &flags(&["Goods"], "Expected")).unwrap()), [("diesel", "Fuel")]);
}

#[test]
fn a_formula_without_a_result_is_reported_where_its_column_is_read() {
    let with_results = |results: [&str; 2]| {
        let row = |result: &str| format!("<row>{}<c><f>1+1</f>{result}</c>{}</row>", text("tea"), text("Food"));
        workbook(&[("May", rows(&[&["Goods", "Net", "Expected"]]) + &results.map(row).concat())], 0)
    };
    for placeholder in ["", "<v/>", "<v>0</v>"] {
        let file = with_results([placeholder; 2]);
        let error = cases(&file).unwrap_err();
        assert!(error.contains("row 2: the formula in 'Net' has no saved result"), "{error}");
        assert_eq!(pairs(&try_cases(&file, &flags(&["Goods"], "Expected")).unwrap()), [("tea", "Food"); 2]);
    }
    let table = cases(&with_results(["<v>0</v>", "<v>2</v>"])).unwrap();
    assert_eq!(pairs(&table), [(r#"{"Goods":"tea","Net":"0"}"#, "Food"), (r#"{"Goods":"tea","Net":"2"}"#, "Food")]);
}

#[test]
fn dates_and_numbers_are_read_as_the_user_sees_them() {
    let header = rows(&[&["Claims"], &["Date", "Zip", "Price", "Count", "Expected"]]);
    let numbers = r#"<c s="1"><v>45306</v></c><c s="2"><v>2101</v></c><c s="3"><v>49.9</v></c><c><v>3</v></c>"#;
    let sheet = format!("{header}<row>{numbers}{}</row>", text("refund"));
    let table = cases(&workbook(&[("Claims", sheet)], 0)).unwrap();
    let case = &table.cases[0];
    assert_eq!(case.task, r#"{"Zip":"02101","Price":"49.90","Count":"3"}"#);
    assert_eq!((&*case.place, case.at_ms), ("row 3", Some(1_705_276_800_000)));
}

#[test]
fn the_sheet_with_cases_is_chosen_and_named() {
    let notes = rows(&[&["Owner", "Anna"], &["Team", "Kilns"], &["Year", "2024"]]);
    let month = rows(&[&["input", "expected"], &["Cold kiln", "heron"]]);
    let table = cases(&workbook(&[("Notes", notes), ("May", month.clone()), ("June", month)], 0)).unwrap();
    assert!(table.reading.ends_with("rows from the sheet 'May'"), "{}", table.reading);
    assert!(table.warnings[0].contains("'June'") && !table.warnings[0].contains("Notes"), "{:?}", table.warnings);
}

#[test]
fn an_oversized_workbook_or_file_is_refused() {
    let sheet = rows(&[&["input", "expected"], &["a", "b"]]);
    let far = format!(r#"{sheet}<row r="1048576"><c r="XFD1048576"><v>1</v></c></row>"#);
    assert!(cases(&workbook(&[("Far", far)], 0)).unwrap_err().contains("column 16384"));

    let bomb = workbook(&[("Bomb", sheet)], 4_000);
    assert!(cases(&bomb).unwrap_err().contains("'xl/sharedStrings.xml' expands to more than"));

    let sparse = tempfile::NamedTempFile::new().unwrap();
    sparse.as_file().set_len(300 << 20).unwrap();
    let error = formats::table::read_cases(sparse.path(), &Mapping::default()).unwrap_err();
    assert!(error.to_string().contains("at most 256 MiB"), "{error}");
}
