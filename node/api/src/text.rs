//! The marks of a block of lessons, which the daemon writes and its clients read.

use super::short_id;

/// The last line of a block of lessons.
pub const FOOTER: &str = "END FOLKLORE";
/// The last line of the block that `recall` prints for a prompt.
pub const EVIDENCE_FOOTER: &str = "END FOLKLORE EVIDENCE";
/// Starts each line of a lesson's own text.
pub const QUOTE: &str = "| ";

/// Adds a line of Folklore's own after the quoted text of the lesson `id`, if a block in `text` has that lesson.
pub fn add_remark(text: &mut String, id: &str, remark: &str) {
    let label = format!("\n[{}]\n", short_id(id));
    let Some(start) = text.find(&label).map(|at| at + label.len()) else { return };
    let quoted = text[start..].split_inclusive('\n').take_while(|line| line.starts_with(QUOTE));
    let end = start + quoted.map(str::len).sum::<usize>();
    text.insert_str(end, &format!("{remark}\n"));
}
