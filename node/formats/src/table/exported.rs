//! The table that `export` writes. An apostrophe guards each cell that a spreadsheet would compute or reformat.

/// The first line. The byte order mark makes Excel read UTF-8.
pub const EXPORT_HEADER: &str = "\u{feff}input,answer,folklore_project";
/// Only a table with this column has guards. In any other, an apostrophe is text.
pub(super) const PROJECT_COLUMN: &str = "folklore_project";

/// A row without its line ending. An empty `project` stands for every project.
pub fn export_row(task: &str, answer: &str, project: &str) -> String {
    // All cells are quoted, because a spreadsheet may also split at semicolons and tabs.
    let quoted = |text: &str| {
        let guard = if needs_guard(text) { "'" } else { "" };
        format!("\"{guard}{}\"", text.replace('"', "\"\""))
    };
    [task, answer, project].map(quoted).join(",")
}

pub(super) fn unguarded(cell: &str) -> &str {
    cell.strip_prefix('\'').filter(|text| needs_guard(text)).unwrap_or(cell)
}

/// A text that looks guarded is guarded again, so that it keeps its own apostrophe.
fn needs_guard(text: &str) -> bool {
    let text = text.trim_start_matches('\'').trim_start();
    let is_number = text.starts_with(|c: char| c.is_ascii_digit()) && !text.contains(char::is_alphabetic);
    is_number || text.starts_with(['=', '+', '-', '@', '＝', '＋', '－', '＠'])
}
