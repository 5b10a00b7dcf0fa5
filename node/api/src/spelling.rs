//! How a reply tells an author about the invisible characters that a lesson cannot hold.

/// A text can hide hundreds of different ones.
const MAX_LISTED: usize = 8;

/// The code points that a lesson would lose from `texts`, as in `U+200C`.
pub fn dropped_code_points<'a>(texts: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let dropped = folklore_formats::dropped_characters(texts).into_iter().take(MAX_LISTED);
    dropped.map(|character| format!("U+{:04X}", u32::from(character))).collect()
}

/// The words for an author whose text has lost these code points, if there are any.
pub fn spelling_warning(code_points: &[String]) -> Option<String> {
    if code_points.is_empty() {
        return None;
    }
    Some(format!(
        "Invisible characters were dropped ({}). A lesson cannot hold them, not even the joiners of Persian words and \
         emoji, so check that it still reads as you meant.",
        code_points.join(", ")
    ))
}
