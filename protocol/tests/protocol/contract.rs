//! The table in the crate's root, by which drivers of a node are written, against the code.

use std::collections::{BTreeMap, BTreeSet};

/// Names that links such as ``[`Effect::Admit`]`` in a text lead to.
fn linked(text: &str, to: &str) -> BTreeSet<String> {
    let link = format!("[`{to}::");
    let names = text.split(link.as_str()).skip(1).filter_map(|rest| rest.split_once("`]"));
    names.map(|(name, _)| name.to_owned()).collect()
}

/// The variants of an enum in a source text: the comment above each, and all that stands within.
fn variants<'t>(source: &'t str, name: &str) -> BTreeMap<&'t str, (String, String)> {
    let (_, body) = source.split_once(&format!("pub enum {name} {{\n")).expect("the enum");
    let (body, _) = body.split_once("\n}\n").expect("its end");
    let (mut found, mut comment, mut last) = (BTreeMap::new(), String::new(), "");
    for line in body.lines() {
        let Some(line) = line.strip_prefix("    ") else { continue };
        if line.starts_with("///") {
            comment.push_str(line);
        } else if line.starts_with(char::is_uppercase) {
            last = line.split(|c: char| !c.is_alphanumeric()).next().expect("a name");
            found.insert(last, (std::mem::take(&mut comment), line.to_owned()));
        } else if let Some((_, within)) = found.get_mut(last) {
            within.push_str(line);
        }
    }
    found
}

#[test]
fn the_table_of_the_contract_has_every_effect_that_waits_for_an_answer() {
    let source = include_str!("../../src/event.rs");
    let mut table: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for row in include_str!("../../src/lib.rs").lines().filter_map(|line| line.strip_prefix("//!    | ")) {
        for effect in linked(row, "Effect") {
            table.insert(effect, linked(row, "Event"));
        }
    }
    let mut answered: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (effect, (comment, within)) in variants(source, "Effect") {
        let (_, by) = comment.split_once("nswered by").unwrap_or_default();
        if !by.is_empty() || within.contains("effect_id: EffectId") {
            answered.insert(effect.to_owned(), linked(by, "Event"));
        }
    }
    assert!(answered.len() > 8, "{answered:?}");
    assert_eq!(table, answered);
    // Each event that answers says so too.
    for (event, (comment, within)) in variants(source, "Event") {
        let effects = if comment.contains("/// Answers ") { linked(&comment, "Effect") } else { BTreeSet::new() };
        assert!(!effects.is_empty() || !within.contains("effect_id: EffectId"), "{event} answers nothing");
        for effect in effects {
            assert!(table.get(&effect).is_some_and(|events| events.contains(event)), "{event} answers {effect}");
        }
    }
}
