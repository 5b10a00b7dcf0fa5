//! Answers a test case without a model: with the commonest answer, or with the first precedent in its place.

use std::collections::BTreeMap;

use folklore_formats::table::is_same_answer;
use folklore_precedents::{Precedent, labels_of};

/// A right answer, with the short values of its fields if it is a record or a call.
pub(super) struct Known {
    whole: String,
    fields: Vec<(String, String)>,
}

impl Known {
    pub fn new(answer: &str) -> Self {
        let labels = labels_of(&format!("respond: {answer}")).into_iter().filter(|label| !label.field.is_empty());
        Self { whole: answer.trim().to_owned(), fields: labels.map(|label| (label.field, label.value)).collect() }
    }
}

#[derive(Clone)]
pub(super) struct Guess {
    whole: String,
    /// Only the fields that are compared.
    fields: BTreeMap<String, String>,
}

impl Guess {
    /// The commonest answer, and the commonest value of each field. A field is left out if most of its values occur
    /// once, like an amount or a remark.
    pub fn commonest(answers: &[&Known]) -> Self {
        let recurs = |counts: &Counts<'_>| 2 * counts.values().filter(|it| **it == 1).count() <= counts.values().sum();
        let recurring = count_fields(answers).into_iter().filter(|(_, counts)| recurs(counts));
        let fields = recurring.map(|(field, _)| (field.to_owned(), String::new())).collect();
        Self { whole: String::new(), fields }.among(answers)
    }

    /// The commonest values of the same fields among other answers.
    pub fn among(&self, answers: &[&Known]) -> Self {
        let mut wholes = Counts::new();
        for answer in answers {
            *wholes.entry(&answer.whole).or_default() += 1;
        }
        let counts = count_fields(answers);
        let value = |field: &String| counts.get(field.as_str()).map(commonest).unwrap_or_default();
        Self { whole: commonest(&wholes), fields: self.fields.keys().map(|it| (it.clone(), value(it))).collect() }
    }

    /// With the precedent's likeliest answer for each field that it has.
    pub fn with(&self, precedent: Option<&Precedent>) -> Self {
        let mut guess = self.clone();
        for counted in precedent.iter().flat_map(|it| &it.answers).rev() {
            if counted.field.is_empty() {
                guess.whole.clone_from(&counted.answer);
            } else if let Some(value) = guess.fields.get_mut(&counted.field) {
                value.clone_from(&counted.answer);
            }
        }
        guess
    }

    /// A record or a call needs each of its compared fields to be right. Of a list, any item will do.
    pub fn is_right(&self, known: &Known) -> bool {
        let compared = self.compared(known);
        if compared.is_empty() {
            return is_same_answer(&self.whole, &known.whole);
        }
        compared.into_iter().all(|(field, guessed)| {
            known.fields.iter().any(|(name, value)| name == field && is_same_answer(guessed, value))
        })
    }

    /// The part of the guess that is compared with `known`.
    pub fn text(&self, known: &Known) -> String {
        let parts = Vec::from_iter(self.compared(known).into_iter().map(|(field, value)| format!("{field} = {value}")));
        if parts.is_empty() { self.whole.clone() } else { parts.join(" / ") }
    }

    fn compared(&self, known: &Known) -> Vec<(&String, &String)> {
        self.fields.iter().filter(|(field, _)| known.fields.iter().any(|(name, _)| name == *field)).collect()
    }
}

type Counts<'a> = BTreeMap<&'a str, usize>;

fn count_fields<'a>(answers: &[&'a Known]) -> BTreeMap<&'a str, Counts<'a>> {
    let mut fields = BTreeMap::<&str, Counts<'_>>::new();
    for (field, value) in answers.iter().copied().flat_map(|answer| &answer.fields) {
        *fields.entry(field).or_default().entry(value).or_default() += 1;
    }
    fields
}

/// Of equally common values, the first in the alphabet.
fn commonest(counts: &Counts<'_>) -> String {
    counts.iter().rev().max_by_key(|(_, count)| **count).map(|(value, _)| (*value).to_owned()).unwrap_or_default()
}
