//! Finds what the values of a sheet's cells do not tell: what is hidden, merged or not calculated.
//!
//! The workbook library reports neither hidden rows and columns nor a pending calculation, so those come from the XML.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io::BufReader,
    path::Path,
};

use calamine::DataRef;
use quick_xml::{
    Reader, XmlVersion,
    events::{BytesStart, Event},
};
use zip::ZipArchive;

use super::{Workbook, damaged};
use crate::table::{MAX_COLUMNS, error::Problem};

/// Rows count from 1, and columns from 0.
type Position = (u64, usize);

#[derive(Default)]
pub(super) struct Layout {
    pub hidden_rows: BTreeSet<u64>,
    pub hidden_columns: BTreeSet<usize>,
    /// The first cell of each merged range of several rows, with the range's last row.
    pub merged: BTreeMap<Position, u64>,
    /// The formulas whose results the file lacks.
    pub uncalculated: BTreeSet<Position>,
}

/// The XML files of a workbook.
pub(super) struct Parts {
    zip: ZipArchive<BufReader<File>>,
    /// The position of each part in the archive, by its name in lower case.
    positions: BTreeMap<String, usize>,
    /// The name of each sheet's part, by the sheet's name.
    sheets: BTreeMap<String, String>,
    /// The file asks the program that opens it to calculate all formulas.
    awaits_calculation: bool,
}

impl Parts {
    pub fn open(path: &Path) -> Result<Self, Problem> {
        let mut zip = ZipArchive::new(BufReader::new(File::open(path)?)).map_err(damaged)?;
        let mut positions = BTreeMap::new();
        for index in 0..zip.len() {
            let part = zip.by_index(index).map_err(damaged)?;
            positions.insert(part.name().map_err(damaged)?.replace('\\', "/").to_lowercase(), index);
        }
        let mut parts = Self { zip, positions, sheets: BTreeMap::new(), awaits_calculation: false };
        parts.read_workbook()?;
        Ok(parts)
    }

    pub fn layout(&mut self, workbook: &mut Workbook, sheet: &str) -> Result<Layout, Problem> {
        let part = self.sheets.get(sheet).cloned().ok_or_else(|| damaged("a sheet is missing"))?;
        let mut layout = Layout::default();
        let mut row = 0_u64;
        let mut has_formulas = false;
        let mut has_merged_cells = false;
        self.for_each_element(&part, |element| match element.local_name().as_ref() {
            "row" => {
                row = attribute(element, "r").and_then(|text| text.parse().ok()).unwrap_or(row.saturating_add(1));
                if is_set(element, "hidden") {
                    layout.hidden_rows.insert(row);
                }
            }
            "col" if is_set(element, "hidden") => {
                let index = |name: &str| attribute(element, name)?.parse::<usize>().ok()?.checked_sub(1);
                if let (Some(first), Some(last)) = (index("min"), index("max")) {
                    layout.hidden_columns.extend(first..=last.min(MAX_COLUMNS));
                }
            }
            "f" => has_formulas = true,
            "mergeCell" => has_merged_cells = true,
            _ => {}
        })?;
        if has_merged_cells {
            let ranges = workbook.merge_cells_by_sheet_name(sheet).map_err(damaged)?;
            let tall = ranges.into_iter().filter(|range| range.end.0 > range.start.0);
            layout.merged = tall.map(|range| (position(range.start), position(range.end).0)).collect();
        }
        if has_formulas {
            layout.uncalculated = self.uncalculated(workbook, sheet)?;
        }
        Ok(layout)
    }

    /// Libraries that write workbooks calculate nothing. Some save no result, and others save 0 for every formula.
    fn uncalculated(&self, workbook: &mut Workbook, sheet: &str) -> Result<BTreeSet<Position>, Problem> {
        let mut reader = workbook.worksheet_cells_reader(sheet).map_err(damaged)?;
        let mut uncalculated = BTreeSet::new();
        let mut zeros = Vec::new();
        let mut calculated_columns = BTreeSet::new();
        while let Some(cell) = reader.next_cell_with_formula_metadata().map_err(damaged)? {
            if cell.formula.is_none() {
                continue;
            }
            let at = position(cell.pos);
            if cell.value == DataRef::Empty {
                uncalculated.insert(at);
            } else if self.awaits_calculation && is_zero(&cell.value) {
                zeros.push(at);
            } else {
                calculated_columns.insert(at.1);
            }
        }
        uncalculated.extend(zeros.into_iter().filter(|(_, column)| !calculated_columns.contains(column)));
        Ok(uncalculated)
    }

    fn read_workbook(&mut self) -> Result<(), Problem> {
        let mut main_part = "xl/workbook.xml".to_owned();
        self.for_each_element("_rels/.rels", |element| {
            let is_main = attribute(element, "Type").is_some_and(|kind| kind.ends_with("/officeDocument"));
            if is_main && let Some(target) = attribute(element, "Target") {
                main_part = target.trim_start_matches('/').to_owned();
            }
        })?;
        let (folder, file) = main_part.split_at(main_part.rfind('/').map_or(0, |at| at + 1));

        let mut targets = BTreeMap::new();
        self.for_each_element(&format!("{folder}_rels/{file}.rels"), |element| {
            if let (Some(id), Some(target)) = (attribute(element, "Id"), attribute(element, "Target")) {
                targets.insert(id, target.strip_prefix('/').map_or_else(|| format!("{folder}{target}"), str::to_owned));
            }
        })?;

        let mut sheets = BTreeMap::new();
        let mut awaits_calculation = false;
        self.for_each_element(&main_part, |element| match element.local_name().as_ref() {
            "sheet" => {
                let target = attribute(element, "id").and_then(|id| targets.remove(&id));
                sheets.extend(attribute(element, "name").zip(target));
            }
            "calcPr" => awaits_calculation = is_set(element, "fullCalcOnLoad"),
            _ => {}
        })?;
        self.sheets = sheets;
        self.awaits_calculation = awaits_calculation;
        Ok(())
    }

    /// Visits nothing if there is no such part. The workbook library reports one that it needs.
    fn for_each_element(&mut self, part: &str, mut visit: impl FnMut(&BytesStart<'_>)) -> Result<(), Problem> {
        let Some(&index) = self.positions.get(&part.replace('\\', "/").to_lowercase()) else { return Ok(()) };
        let mut reader = Reader::from_reader(BufReader::new(self.zip.by_index(index).map_err(damaged)?));
        reader.config_mut().check_end_names = false;
        let mut buffer = Vec::new();
        loop {
            match reader.read_event_into(&mut buffer).map_err(damaged)? {
                Event::Start(element) | Event::Empty(element) => visit(&element),
                Event::Eof => return Ok(()),
                _ => {}
            }
            buffer.clear();
        }
    }
}

/// Converts the library's pair of indexes.
pub(super) fn position((row, column): (u32, u32)) -> Position {
    (u64::from(row) + 1, column as usize)
}

fn is_zero(value: &DataRef<'_>) -> bool {
    match value {
        DataRef::Float(number) => *number == 0.0,
        DataRef::DateTime(moment) => moment.as_f64() == 0.0,
        _ => false,
    }
}

/// The value of the attribute with this name in any namespace.
fn attribute(element: &BytesStart<'_>, name: &str) -> Option<String> {
    let mut attributes = element.attributes();
    attributes.with_checks(false);
    let found = attributes.map_while(Result::ok).find(|attribute| attribute.key.local_name().as_ref() == name)?;
    Some(found.normalized_value(XmlVersion::Implicit1_0).ok()?.into_owned())
}

fn is_set(element: &BytesStart<'_>, name: &str) -> bool {
    attribute(element, name).is_some_and(|value| value == "1" || value == "true")
}
