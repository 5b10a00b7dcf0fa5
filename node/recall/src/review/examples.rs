//! The examples that need a person: answers that keep being corrected, and rivals that evidence does not settle.

use std::collections::BTreeMap;

use folklore_api::{Check, short_id};
use folklore_formats::brief;
use folklore_protocol::{BankId, LessonId};

use super::Review;
use crate::examples::corrected::{CorrectedAnswer, ScanAge};

/// Why an example is in the queue.
pub(super) struct Doubt {
    pub reason: String,
    pub remedy: String,
    /// The example next to which it is listed.
    pub beside: LessonId,
}

impl Doubt {
    fn corrected(answer: &CorrectedAnswer) -> Self {
        let CorrectedAnswer { label, corrections, example, examples } = answer;
        let name = label.as_ref().map_or_else(|| format!("of example {}", short(example)), |it| format!("\"{it}\""));
        let flag = format!("--answer \"{}\"", label.as_deref().unwrap_or("ANSWER"));
        Self {
            reason: format!(
                "the answer {name} was corrected {corrections} times in a row, and is in {examples} of the examples"
            ),
            remedy: format!(
                "If it is outdated, run `folklore export --format examples {flag} -o old.csv` and \
                 `folklore remove {flag}`. Then correct the file, and run `folklore import old.csv`."
            ),
            beside: *example,
        }
    }

    fn contested(id: &LessonId, given: LessonId, reason: String) -> Self {
        Self {
            reason,
            remedy: format!("If this answer is the wrong one, run `folklore remove {}`.", short(id)),
            beside: given,
        }
    }
}

impl Review {
    pub(super) fn doubted_examples(&self, bank: &BankId, age: ScanAge) -> BTreeMap<LessonId, Doubt> {
        let mut doubts = BTreeMap::new();
        if !self.library.has_examples(bank) {
            return doubts;
        }
        for (given, rivals) in self.banks.catalogue.contested_examples(bank) {
            let others = rivals.iter().map(short).collect::<Vec<_>>().join(", ");
            let reason = format!("grades disagree: agents get this answer, and not {others}");
            doubts.insert(given, Doubt::contested(&given, given, reason));
            for rival in rivals {
                let reason = format!("grades disagree: agents get {}, and not this answer", short(&given));
                doubts.entry(rival).or_insert_with(|| Doubt::contested(&rival, given, reason));
            }
        }
        for answer in self.library.corrected_answers(bank, age) {
            doubts.insert(answer.example, Doubt::corrected(&answer));
        }
        doubts
    }

    /// A failed check for each answer that keeps being corrected, and a warning about old examples that stay unused.
    pub fn check_examples(&self) -> Vec<Check> {
        let mut checks = Vec::new();
        for bank in self.banks.all() {
            for answer in self.library.corrected_answers(&bank.id, ScanAge::Current) {
                let Doubt { reason, remedy, .. } = Doubt::corrected(&answer);
                let detail = format!("in bank {}, {reason}. {}", brief(&bank.name), remedy.replace('`', "'"));
                checks.push(Check::new("examples", false, detail));
            }
            let incomplete = self.library.incomplete_examples(&bank.id);
            if let Some(first) = incomplete.first() {
                let detail = format!(
                    "warning: in bank {}, release 0.1.3 stored {} of the examples with a masked number or another \
                     missing value, such as {}. They could be wrong for other values, so they may stay unused. Grade \
                     their runs again, or grade new ones",
                    brief(&bank.name),
                    incomplete.len(),
                    short(first)
                );
                checks.push(Check::new("old examples", true, detail));
            }
        }
        checks
    }
}

fn short(id: &LessonId) -> String {
    short_id(&id.to_string()).to_owned()
}
