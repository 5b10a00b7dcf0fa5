//! Reads one sheet of an XLSX workbook.

mod layout;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
    fs::File,
    io::{self, BufReader, Read},
    ops::ControlFlow,
    path::Path,
};

use calamine::{DataRef, ExcelDateTime, Reader, SheetType, SheetVisible, Xlsx};
use zip::ZipArchive;

use self::layout::{Layout, Parts, position};
use super::{
    MAX_BYTES, MAX_COLUMNS, MAX_ROW_BYTES, Mapping,
    error::{CALCULATE, Problem, RowError},
    grid::{Cells, Column, Grid, UNCALCULATED},
    header::{Fit, Header, SAMPLE_ROWS},
    mapping::matching,
    names::{listed, quoted},
    number_format,
};

/// The library holds these parts in memory, at several times their size.
const PART_LIMITS: [(&str, u64); 4] =
    [("sharedstrings.xml", 64 << 20), ("styles.xml", 8 << 20), ("workbook.xml", 8 << 20), (".rels", 8 << 20)];
/// A part may expand to this size, or to [`MAX_RATIO`] times its own if that is more.
const SMALL_PART_BYTES: u64 = 16 << 20;
const MAX_RATIO: u64 = 200;
const MAX_PARTS: usize = 10_000;
const MAX_SHEETS: usize = 64;

type Workbook = Xlsx<BufReader<File>>;

struct Sheet {
    name: String,
    layout: Layout,
    header: Header,
    /// The cells of the header.
    names: Vec<String>,
    /// The number of rows below the header, within the sample.
    rows: usize,
}

/// Reads the first visible sheet among those whose header fits best.
pub(super) fn read(path: &Path, mapping: &Mapping) -> Result<Grid, Problem> {
    check_size(path)?;
    let mut workbook = Workbook::new(BufReader::new(File::open(path)?)).map_err(damaged)?;
    let sheets = find_sheets(&mut workbook, &mut Parts::open(path)?, mapping)?;
    let merit = |sheet: &Sheet| (sheet.rows > 0, sheet.header.rank.fit, sheet.header.rank.spans_table);
    let best = sheets.iter().min_by_key(|sheet| Reverse((merit(sheet), sheet.rows))).ok_or(Problem::Empty)?;

    let mut grid = read_sheet(&mut workbook, best, mapping)?;
    grid.is_part = true;
    grid.notes.push(format!("rows from the sheet {}", quoted(&best.name)));
    let rivals = sheets.iter().filter(|sheet| merit(sheet) == merit(best) && sheet.name != best.name);
    let rivals = listed(rivals.map(|sheet| sheet.name.as_str()));
    if !rivals.is_empty() {
        grid.warnings.push(format!(
            "Only the sheet {} was read; to read {rivals}, save each as a file of its own.",
            quoted(&best.name)
        ));
    }
    Ok(grid)
}

/// Refuses a workbook by the sizes that it declares, and then by the real ones. Nothing is kept in memory.
fn check_size(path: &Path) -> Result<(), Problem> {
    let mut zip = ZipArchive::new(BufReader::new(File::open(path)?)).map_err(damaged)?;
    if zip.len() > MAX_PARTS {
        return Err(Problem::Binary);
    }
    let mut total = 0_u64;
    let mut is_workbook = false;
    for index in 0..zip.len() {
        let part = zip.by_index(index).map_err(damaged)?;
        let name = part.name().map_err(damaged)?.into_owned();
        let lower = name.to_lowercase();
        is_workbook |= lower.ends_with("workbook.xml");
        let by_kind = PART_LIMITS.iter().find(|(end, _)| lower.ends_with(end)).map_or(MAX_BYTES, |(_, limit)| *limit);
        let limit = by_kind.min(part.compressed_size().saturating_mul(MAX_RATIO).max(SMALL_PART_BYTES));
        if part.size() > limit {
            return Err(Problem::LargeWorkbook { part: quoted(&name), limit });
        }
        total += part.size();
    }
    if !is_workbook {
        return Err(Problem::Binary);
    }
    if total > MAX_BYTES {
        return Err(Problem::LargeWorkbook { part: "it".to_owned(), limit: MAX_BYTES });
    }
    for index in 0..zip.len() {
        let part = zip.by_index(index).map_err(damaged)?;
        let declared = part.size();
        if io::copy(&mut part.take(declared + 1), &mut io::sink()).map_err(damaged)? > declared {
            return Err(damaged("a part is larger than it declares"));
        }
    }
    Ok(())
}

fn find_sheets(workbook: &mut Workbook, parts: &mut Parts, mapping: &Mapping) -> Result<Vec<Sheet>, Problem> {
    let visible = workbook
        .sheets_metadata()
        .iter()
        .filter(|sheet| sheet.typ == SheetType::WorkSheet && sheet.visible == SheetVisible::Visible);
    let names: Vec<String> = visible.take(MAX_SHEETS).map(|sheet| sheet.name.clone()).collect();
    let mut sheets = Vec::new();
    for name in names {
        let layout = parts.layout(workbook, &name)?;
        let mut start = Vec::new();
        for_each_row(workbook, &name, &layout, |_, cells| {
            start.push(cells.unwrap_or_default());
            Ok(if start.len() < SAMPLE_ROWS { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        if let Some(header) = Header::find(&start, mapping) {
            let rows = start.len() - header.row - 1;
            sheets.push(Sheet { name, layout, names: start.swap_remove(header.row), header, rows });
        }
    }
    Ok(sheets)
}

fn read_sheet(workbook: &mut Workbook, sheet: &Sheet, mapping: &Mapping) -> Result<Grid, Problem> {
    let left_out = unnamed_hidden_columns(sheet, mapping)?;
    // The empty columns to the left of the table.
    let margin = sheet.names.iter().take_while(|name| name.is_empty()).count();
    let is_read = |column: usize| column >= margin && !left_out.contains(&column);
    let header = sheet.names.iter().enumerate().filter(|(at, _)| is_read(*at));
    let mut grid = Grid::with_header("row", header.map(|(_, name)| name.as_str()));
    let mut rows_before_body = sheet.header.row + 1;
    let mut hidden_rows = Vec::new();
    for_each_row(workbook, &sheet.name, &sheet.layout, |number, cells| {
        match cells {
            _ if rows_before_body > 0 => rows_before_body -= 1,
            Ok(cells) if cells == sheet.names => {}
            _ if sheet.layout.hidden_rows.contains(&number) => hidden_rows.push(number),
            Ok(cells) => {
                let read = cells.iter().enumerate().filter(|(at, _)| is_read(*at));
                let cells: Vec<&str> = read.map(|(_, cell)| cell.as_str()).collect();
                while grid.columns.len() < cells.len() {
                    grid.columns.push(Column::of_header(""));
                }
                if cells.iter().any(|cell| !cell.is_empty()) {
                    grid.add(number, Ok(Cells::of_texts(cells.into_iter())))?;
                }
            }
            Err(error) => grid.add(number, Err(error))?,
        }
        Ok(ControlFlow::Continue(()))
    })?;

    if let Some(first) = hidden_rows.first() {
        if grid.rows.is_empty() {
            return Err(Problem::HiddenRows);
        }
        grid.warnings.push(format!(
            "Hidden rows were left out ({} in all, first row {first}); to read them, clear the filter or unhide them.",
            hidden_rows.len()
        ));
    }
    let hidden_names = names_at(sheet, &left_out);
    if !hidden_names.is_empty() {
        grid.warnings.push(format!("Hidden columns were left out ({hidden_names}); to read them, unhide them."));
    }
    if !sheet.layout.uncalculated.is_empty() {
        warn_of_uncalculated(&mut grid);
    }
    Ok(grid)
}

/// The hidden columns that no flag names. Fails if the header has no tasks or no answers without them.
fn unnamed_hidden_columns(sheet: &Sheet, mapping: &Mapping) -> Result<BTreeSet<usize>, Problem> {
    let columns: Vec<Column> = sheet.names.iter().map(|name| Column::of_header(name)).collect();
    let mut flagged = mapping.input_names(&columns);
    flagged.extend(mapping.expected.as_deref());
    if let Some(date) = mapping.date.as_deref() {
        flagged.push(date);
        flagged.extend(date.rsplit_once(':').map(|(name, _order)| name));
    }
    let mut hidden = sheet.layout.hidden_columns.clone();
    for column in flagged.into_iter().flat_map(|name| matching(&columns, name)) {
        hidden.remove(&column);
    }
    let others = columns.into_iter().enumerate().filter(|(at, column)| !hidden.contains(at) && !column.name.is_empty());
    let others: Vec<Column> = others.map(|(_, column)| column).collect();
    if !hidden.is_empty() && Fit::of(&others, mapping) < sheet.header.rank.fit {
        return Err(Problem::HiddenColumns(names_at(sheet, &hidden)));
    }
    Ok(hidden)
}

fn names_at(sheet: &Sheet, columns: &BTreeSet<usize>) -> String {
    listed(columns.iter().filter_map(|at| sheet.names.get(*at)).map(String::as_str).filter(|name| !name.is_empty()))
}

/// Without their values, columns of dates or grades may not be recognised, so no row would be reported.
fn warn_of_uncalculated(grid: &mut Grid) {
    let is_uncalculated = |at: &usize| grid.values(*at).any(|text| text == UNCALCULATED);
    let columns: Vec<usize> = (0..grid.columns.len()).filter(is_uncalculated).collect();
    if !columns.is_empty() {
        let names = grid.names(&columns);
        grid.warnings.push(format!("Formulas in {names} have no saved result; {CALCULATE}."));
    }
}

/// Streams the rows that have a value. The library's ranges would allocate every cell up to the farthest one.
fn for_each_row(
    workbook: &mut Workbook,
    sheet: &str,
    layout: &Layout,
    mut visit: impl FnMut(u64, Result<Vec<String>, RowError>) -> Result<ControlFlow<()>, Problem>,
) -> Result<(), Problem> {
    let mut reader = workbook.worksheet_cells_reader(sheet).map_err(damaged)?;
    let mut row = PendingRow::default();
    let mut merged = MergedCells::default();
    while let Some((cell, style)) = reader.next_cell_with_style_id().map_err(damaged)? {
        let (number, column) = position(cell.get_position());
        let format = reader.styles().get(style).and_then(|style| style.number_format.as_ref());
        let text = if layout.uncalculated.contains(&(number, column)) {
            UNCALCULATED.to_owned()
        } else {
            shown(cell.get_value(), format.map_or("", |format| &format.format_code))
        };
        if text.is_empty() {
            continue;
        }
        if column >= MAX_COLUMNS {
            return Err(Problem::WideSheet { sheet: quoted(sheet), row: number, column: column + 1 });
        }
        if number != row.number && row.bytes > 0 && visit(row.number, merged.complete(&mut row, layout))?.is_break() {
            return Ok(());
        }
        row.number = number;
        row.set(column, text);
    }
    if row.bytes > 0 {
        _ = visit(row.number, merged.complete(&mut row, layout))?;
    }
    Ok(())
}

/// Repeats the text of a merged range in each of its rows. It stays in the first column, so a title stays one cell.
#[derive(Default)]
struct MergedCells {
    /// By its column, the last row and the text of each range that began in an earlier row.
    open: BTreeMap<usize, (u64, String)>,
}

impl MergedCells {
    /// Takes the row's cells, with those that reach into it from above.
    fn complete(&mut self, row: &mut PendingRow, layout: &Layout) -> Result<Vec<String>, RowError> {
        let number = row.number;
        self.open.retain(|_, (last_row, _)| *last_row >= number);
        for (column, (_, text)) in &self.open {
            row.set(*column, text.clone());
        }
        let cells = row.take()?;
        for ((_, column), last_row) in layout.merged.range((number, 0)..(number, cells.len())) {
            if !cells[*column].is_empty() {
                self.open.insert(*column, (*last_row, cells[*column].clone()));
            }
        }
        Ok(cells)
    }
}

#[derive(Default)]
struct PendingRow {
    number: u64,
    cells: Vec<String>,
    bytes: usize,
}

impl PendingRow {
    fn set(&mut self, column: usize, text: String) {
        self.bytes += text.len();
        if self.bytes <= MAX_ROW_BYTES {
            self.cells.resize(self.cells.len().max(column + 1), String::new());
            self.cells[column] = text;
        }
    }

    fn take(&mut self) -> Result<Vec<String>, RowError> {
        let row = std::mem::take(self);
        if row.bytes > MAX_ROW_BYTES { Err(RowError::TooLong) } else { Ok(row.cells) }
    }
}

/// A cell as its user sees it, but with dates in ISO 8601. An error such as `#REF!` is no value.
fn shown(value: &DataRef<'_>, format: &str) -> String {
    match value {
        DataRef::String(text) | DataRef::DateTimeIso(text) | DataRef::DurationIso(text) => text.trim().to_owned(),
        DataRef::SharedString(text) => text.trim().to_owned(),
        DataRef::Int(number) => number_format::apply(*number as f64, format),
        DataRef::Float(number) => number_format::apply(*number, format),
        DataRef::Bool(value) => value.to_string().to_uppercase(),
        DataRef::DateTime(moment) => shown_moment(moment),
        DataRef::Error(_) | DataRef::Empty => String::new(),
    }
}

fn shown_moment(moment: &ExcelDateTime) -> String {
    /// The day after 31 December 9999.
    const END_OF_CALENDAR: f64 = 2_958_466.0;
    let days = moment.as_f64();
    if !(0.0..END_OF_CALENDAR).contains(&days) {
        return number_format::apply(days, "");
    }
    if moment.is_duration() || days < 1.0 {
        let seconds = (days * 86_400.0).round() as u64;
        return format!("{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    }
    match moment.to_ymd_hms_milli() {
        (year, month, day, 0, 0, 0, _) => format!("{year}-{month:02}-{day:02}"),
        (year, month, day, hour, minute, second, _) => {
            format!("{year}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}")
        }
    }
}

fn damaged(error: impl Display) -> Problem {
    Problem::DamagedWorkbook(error.to_string())
}
