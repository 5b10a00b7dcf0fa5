//! Replaces one value of a parsed scenario file, by its dotted path.

use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

/// Sets the dotted `path` to `text`, which is a number if TOML reads it as one, and otherwise a string.
pub(super) fn apply<'a>(document: &mut DeValue<'a>, path: &'a str, text: &'a str) -> Result<(), String> {
    let value = match DeValue::parse(text).map(Spanned::into_inner) {
        Ok(number @ (DeValue::Integer(_) | DeValue::Float(_))) => number,
        _ => DeValue::String(text.into()),
    };
    let steps: Vec<&str> = path.split('.').collect();
    set(document, &steps, &value)
}

/// Sets `path` under `parent`, creating missing tables. The schema validates the key and the value afterwards.
///
/// In a list, a step selects an item by its position or its `name`. Any other step applies to every item.
fn set<'a>(parent: &mut DeValue<'a>, path: &[&'a str], value: &DeValue<'a>) -> Result<(), String> {
    let Some((&step, rest)) = path.split_first() else {
        *parent = value.clone();
        return Ok(());
    };
    match parent {
        DeValue::Table(table) => {
            let blank = || Spanned::new(0..0, DeValue::Table(DeTable::new()));
            let child = table.entry(Spanned::new(0..0, step.into())).or_insert_with(blank);
            set(child.get_mut(), rest, value)
        }
        DeValue::Array(items) => {
            let count = items.len();
            if let Some((index, rest)) = select(items, path) {
                let Some(item) = items.get_mut(index) else {
                    return Err(format!("there is no item {index}; the list has {count}, numbered from 0"));
                };
                return set(item.get_mut(), rest, value);
            }
            let names: Vec<&str> = items.iter().filter_map(name_of).collect();
            if !names.is_empty() && !rest.is_empty() {
                return Err(format!("no item is named `{step}`; the names are {}", names.join(", ")));
            }
            items.iter_mut().try_for_each(|item| set(item.get_mut(), path, value))
        }
        other => Err(format!("a value of type {} has no key `{step}`", other.type_str())),
    }
}

/// The index of the item that the start of `path` selects, and the rest of the path.
fn select<'p, 'a>(items: &[Spanned<DeValue<'_>>], path: &'p [&'a str]) -> Option<(usize, &'p [&'a str])> {
    // A name may contain dots, and so span several steps. The longest name wins.
    for steps in (1..path.len()).rev() {
        let name = path[..steps].join(".");
        if let Some(index) = items.iter().position(|item| name_of(item) == Some(&name)) {
            return Some((index, &path[steps..]));
        }
    }
    let (step, rest) = path.split_first()?;
    Some((step.parse().ok()?, rest))
}

fn name_of<'a>(item: &'a Spanned<DeValue<'_>>) -> Option<&'a str> {
    item.get_ref().get("name")?.get_ref().as_str()
}
