//! The conditions under which a fix that worked once should be repeated.

use std::collections::BTreeSet;

use crate::caveat::{self, Caveat};
use crate::fix::{Instruction, Kind, Repair};
use crate::outcome::{is_summary, is_unresolved, is_usage_error};
use crate::signature::ErrorSignature;
use crate::text::{clip, stems};

/// The conditions and warnings that follow the wording of `fix`. Empty if it needs none.
pub(crate) fn of(repair: &Repair<'_>, fix: &[Instruction]) -> String {
    caveat::render([cause(repair, fix), caveat::of(repair, fix)].into_iter().flatten())
}

/// Whether the fix is for one of the many causes of a summary, and nothing in the output tells when it applies.
pub(crate) fn is_unknown(repair: &Repair<'_>, fix: &[Instruction]) -> bool {
    is_summary(repair.error)
        && fix.iter().all(|part| part.kind != Kind::Setup && !part.is_requested())
        && !is_usage_error(repair.error)
        && !is_unresolved(repair.error)
        && unexplained_words(repair, fix).is_some_and(|words| explaining_line(repair, &words).is_none())
}

/// The line that explains the fix, where the error is only a summary or does not show its subject.
pub(crate) fn cause(repair: &Repair<'_>, fix: &[Instruction]) -> Option<Caveat> {
    let is_unspecific = is_summary(repair.error) || repair.error.hides_subject() && !is_usage_error(repair.error);
    if !is_unspecific {
        return None;
    }
    let line = explaining_line(repair, &unexplained_words(repair, fix)?)?;
    Some(Caveat::Only(format!("if the output also says \"{}\"", clip(&line.display(|_| false), 100))))
}

/// The stems that a fix introduces, if the error has none of them.
fn unexplained_words(repair: &Repair<'_>, fix: &[Instruction]) -> Option<BTreeSet<String>> {
    let words = introduced_stems(repair, fix);
    (repair.failed.command.is_some() && !explains(repair.error, &words)).then_some(words)
}

/// The stems of the code in a fix that the failed command did not have.
pub(crate) fn introduced_stems(repair: &Repair<'_>, fix: &[Instruction]) -> BTreeSet<String> {
    let added = fix.iter().flat_map(|part| &part.diff).map(String::as_str).filter(|line| line.starts_with('+'));
    let code: Vec<&str> = fix.iter().filter_map(Instruction::code).chain(added).collect();
    &stems(&code.join(" ")) - &stems(repair.failed.command.map_or("", |command| &command.text))
}

fn explaining_line(repair: &Repair<'_>, words: &BTreeSet<String>) -> Option<ErrorSignature> {
    ErrorSignature::candidates(repair.output()).find(|line| explains(line, words))
}

fn explains(error: &ErrorSignature, words: &BTreeSet<String>) -> bool {
    !stems(&error.display(|_| false)).is_disjoint(words)
}
