//! Finds the list of rows inside a JSON object, as in `{"examples": […]}`.

use std::cmp::Reverse;

use super::{
    Mapping,
    error::Problem,
    grid::{Column, Grid},
    header::Fit,
    names::{CHATS, listed, quoted},
    objects::{Object, read_items},
};

/// The most objects around the list.
const MAX_DEPTH: usize = 3;
const MAX_LISTS: usize = 64;
/// The rows that show the columns of a list.
const SAMPLE_ROWS: usize = 16;

struct List<'a> {
    /// The dotted path of the object that has it.
    outer: String,
    path: String,
    json: &'a str,
    fit: Fit,
}

/// `None` unless the object holds rows, and is no row itself.
pub(super) fn read(object: &Object<'_>, mapping: &Mapping) -> Result<Option<Grid>, Problem> {
    let fields: Vec<Column> = object.0.iter().map(|(name, _)| Column::of_header(name)).collect();
    let own_fit = Fit::of(&fields, mapping);
    if own_fit == Fit::Whole || fields.iter().any(|field| field.is(CHATS)) {
        return Ok(None);
    }
    let mut lists = Vec::new();
    find_lists(object, "", MAX_DEPTH, mapping, &mut lists)?;
    // A deeper list is more often another view of the same rows.
    let merit = |list: &List<'_>| (list.fit, Reverse(list.path.matches('.').count()), list.json.len());
    let Some(best) = lists.iter().min_by_key(|list| Reverse(merit(list))) else { return Ok(None) };

    let mut grid = read_items(best.json, usize::MAX)?;
    grid.is_part = true;
    grid.notes.push(format!("rows from {}", quoted(&best.path)));
    let is_rival = |list: &&List<'_>| list.fit == best.fit && list.outer == best.outer && list.path != best.path;
    let rivals = listed(lists.iter().filter(is_rival).map(|list| list.path.as_str()));
    if !rivals.is_empty() {
        grid.warnings.push(format!(
            "Only the rows of {} were read; to read those of {rivals}, save each list as a file of its own.",
            quoted(&best.path)
        ));
    }
    Ok(Some(grid))
}

fn find_lists<'a>(
    object: &Object<'a>,
    outer: &str,
    depth: usize,
    mapping: &Mapping,
    lists: &mut Vec<List<'a>>,
) -> Result<(), Problem> {
    for (name, json) in &object.0 {
        let path = if outer.is_empty() { name.clone() } else { format!("{outer}.{name}") };
        let has_objects = json.strip_prefix('[').is_some_and(|rest| rest.trim_start().starts_with('{'));
        if has_objects && lists.len() < MAX_LISTS {
            let fit = Fit::of(&read_items(json, SAMPLE_ROWS)?.columns, mapping);
            lists.push(List { outer: outer.to_owned(), path, json, fit });
        } else if depth > 1
            && let Some(inner) = Object::parse(json)
        {
            find_lists(&inner, &path, depth - 1, mapping, lists)?;
        }
    }
    Ok(())
}
