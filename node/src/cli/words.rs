//! Formatting helpers for text output.

use folklore_api::{Author, BankLabel, Redacted, Replaced, Standing, TimeMs, WriterKind};
use folklore_protocol::canonical::single_spaced;

/// Characters of a lesson id in a list: 7 are the same for all, 13 remain to tell a million apart.
const SHORT_LESSON_ID: usize = 20;
/// Characters of a hash in a list.
const SHORT_HASH: usize = 12;
/// Characters at the end of a node id that tell it from others in a list.
const SHORT_NODE: usize = 8;

/// Maximum number of merged lessons listed.
const SHOWN_REPLACED: usize = 5;

/// Lists merged duplicates. `all` is their total count.
pub(super) fn replaced(list: &[Replaced], all: u64) -> Vec<String> {
    let line = |one: &Replaced| format!("  not kept: '{}', a duplicate of {} ('{}')", one.title, one.by, one.by_title);
    let mut lines: Vec<String> = list.iter().take(SHOWN_REPLACED).map(line).collect();
    let more = all.saturating_sub(len(&lines));
    if more > 0 {
        lines.push(format!("  not kept: {more} more; use --json to list them"));
    }
    lines
}

/// Lists redactions, one line per rule.
pub(super) fn removed(list: &[Redacted]) -> impl Iterator<Item = String> {
    list.iter().map(|one| format!("removed a secret: {} ({})", one.rule, count(one.count, "place")))
}

/// `1 run`, `2 runs`.
pub(super) fn count(n: u64, one: &str) -> String {
    match one.strip_suffix("ry") {
        _ if n == 1 => format!("1 {one}"),
        Some(stem) => format!("{n} {stem}ries"),
        None => format!("{n} {one}s"),
    }
}

/// The length of a list as `u64`.
pub(super) fn len<T>(list: &[T]) -> u64 {
    u64::try_from(list.len()).unwrap_or(u64::MAX)
}

/// Formats a size with binary units.
pub(super) fn bytes(n: u64) -> String {
    indicatif::BinaryBytes(n).to_string()
}

/// A lesson id long enough to be used as a prefix.
pub(super) fn short_id(id: &str) -> &str {
    id.get(..SHORT_LESSON_ID).unwrap_or(id)
}

/// A hash long enough to compare by eye.
pub(super) fn short_hash(hash: &str) -> &str {
    hash.get(..SHORT_HASH).unwrap_or(hash)
}

/// The end of a node id: all begin with `12D3KooW`.
pub(super) fn short_node(id: &str) -> String {
    match id.len().checked_sub(SHORT_NODE).and_then(|at| id.get(at..)) {
        Some(end) if id.len() > 2 * SHORT_NODE => format!("…{end}"),
        _ => id.to_owned(),
    }
}

/// `this node`, a member's name, or else the end of its node id. A node's model and agents also write in its name.
pub(super) fn author(author: &Author) -> String {
    match &author.name {
        _ if author.own => "this node".to_owned(),
        // A member chooses its own name.
        Some(name) if !["you", "this node"].contains(&single_spaced(name).to_lowercase().as_str()) => {
            single_spaced(name)
        }
        _ => short_node(&author.node),
    }
}

/// `you` if this node's user is the writer, and otherwise the member with what wrote there, as in `this node (model)`.
pub(super) fn written_by(member: &Author, writer: WriterKind) -> String {
    if member.own && writer == WriterKind::Person { "you".to_owned() } else { writer.qualify(&author(member)) }
}

/// `bank team (0123456789ab)`. Names are not unique: every node starts with a bank called `home`.
pub(super) fn bank_label(label: &BankLabel) -> String {
    format!("bank {} ({})", label.bank_name, short_hash(&label.bank))
}

/// The label for something that concerns all shards. The daemon names a sharded bank by one of them.
pub(super) fn whole_bank(label: &BankLabel) -> BankLabel {
    let name = label.shard_of.as_ref().map_or(&label.bank_name, |whole| &whole.name);
    BankLabel { bank_name: name.clone(), ..label.clone() }
}

/// A line to append to the output of a write.
pub(super) fn in_bank(label: Option<&BankLabel>) -> String {
    label.map(|label| format!("\n  in {}", bank_label(label))).unwrap_or_default()
}

/// A time, or `never`.
pub(super) fn when(time: Option<TimeMs>) -> String {
    time.map_or_else(|| "never".to_owned(), |t| t.to_string())
}

/// `5 minutes ago`, or `never`.
pub(super) fn ago(time: Option<TimeMs>) -> String {
    match time.map(|time| TimeMs::now().0.saturating_sub(time.0) / 60_000) {
        None => "never".into(),
        Some(0) => "just now".into(),
        Some(minutes @ ..120) => format!("{} ago", count(minutes, "minute")),
        Some(minutes @ ..2_880) => format!("{} hours ago", minutes / 60),
        Some(minutes) => format!("{} days ago", minutes / 1_440),
    }
}

/// `unproven (taught by 1, helped 0, hurt 0, disputed 0)`.
pub(super) fn standing(s: &Standing) -> String {
    format!(
        "{} (taught by {}, helped {}, hurt {}, disputed {})",
        s.state.as_str(),
        s.taught_by,
        s.helped,
        s.hurt,
        s.disputed
    )
}

/// A hold takes the place of the standing, because agents do not get a held lesson, however trusted it is.
pub(super) fn state(reputation: &Standing, held: Option<&str>) -> String {
    held.map_or_else(|| standing(reputation), |danger| format!("pending review: it {danger}; see 'folklore review'"))
}

/// Appends each of `lines` to `text`, on a line of its own.
pub(super) fn with_lines(text: String, lines: impl IntoIterator<Item = String>) -> String {
    lines.into_iter().fold(text, |text, line| text + "\n" + &line)
}

/// Prefixes every line of `text`.
pub(super) fn indent(text: &str, prefix: &str) -> String {
    text.lines().map(|line| format!("{prefix}{line}").trim_end().to_owned()).collect::<Vec<_>>().join("\n")
}

/// Aligns names and values in two columns, omitting empty values.
pub(super) fn fields(fields: &[(&str, &str)]) -> String {
    let width = fields.iter().map(|(name, _)| name.len()).max().unwrap_or_default() + 2;
    let line =
        |(name, value): &(&str, &str)| format!("{name:<width$}{}", indent(value, &" ".repeat(width)).trim_start());
    fields.iter().filter(|(_, value)| !value.is_empty()).map(line).collect::<Vec<_>>().join("\n")
}

/// Aligns rows in columns. The last column is not padded.
pub(super) fn table(rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let rows: Vec<_> = rows.into_iter().collect();
    let width = |at: usize| rows.iter().filter_map(|row| Some(row.get(at)?.chars().count())).max();
    let widths: Vec<usize> = (0..).map_while(width).collect();
    let line = |row: &Vec<String>| {
        let cells: Vec<String> = row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
        cells.join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_stand_under_each_other() {
        let rows = [["é", "x", "last"], ["abc", "", "end"]].map(|row| row.map(str::to_owned).to_vec());
        assert_eq!(table(rows), "é    x  last\nabc     end");
        assert_eq!(table([]), "");
        assert_eq!(fields(&[("a", "1\n2"), ("none", ""), ("long", "3")]), "a     1\n      2\nlong  3");
    }

    #[test]
    fn counts_read_as_words() {
        assert_eq!((count(1, "run"), count(0, "lesson")), ("1 run".into(), "0 lessons".into()));
        assert_eq!((count(1, "entry"), count(2, "entry")), ("1 entry".into(), "2 entries".into()));
        assert_eq!(short_node("12D3KooWK99VoVxNE7XzyBwXEzW7xhK7Gpv85r9F3V3fyKSUKPH5"), "…yKSUKPH5");
        assert_eq!(short_node("short"), "short");
    }
}
