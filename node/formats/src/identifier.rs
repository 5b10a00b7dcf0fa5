//! Splits the name of a column or a score into words.

/// `humanRating` or `Human-Rating` as `human rating`. A character that `is_in_word` rejects becomes a space.
pub(crate) fn spaced_words(name: &str, is_in_word: impl Fn(char) -> bool) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && text.ends_with(char::is_lowercase) {
            text.push(' ');
        }
        text.push(if is_in_word(letter) { letter } else { ' ' });
    }
    text.to_lowercase()
}
