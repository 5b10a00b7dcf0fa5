//! One form for the ways in which keyboards and programs write the same words.

use folklore_protocol::canonical::is_invisible;
use unicode_general_category::{GeneralCategory, get_general_category};
use unicode_normalization::{IsNormalized, UnicodeNormalization, is_nfkc_quick};

/// `text` in lower case and NFKC, with plain punctuation and no invisible characters. Accents and spaces stay.
pub fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut folded = String::with_capacity(text.len());
    let mut plain = String::new();
    for word in text.split_inclusive(' ') {
        if word.is_ascii() {
            folded.push_str(word);
            continue;
        }
        plain.clear();
        plain.extend(word.chars().filter_map(plain_form));
        if is_nfkc_quick(plain.chars()) != IsNormalized::Yes {
            plain = plain.nfkc().collect();
        }
        for letter in plain.chars() {
            // These letters do not return to themselves through upper and lower case.
            match letter {
                'ß' | 'ẞ' => folded.push_str("ss"),
                'İ' | 'ı' => folded.push('i'),
                'ς' => folded.push('σ'),
                _ => folded.extend(letter.to_lowercase()),
            }
        }
    }
    folded.make_ascii_lowercase();
    folded
}

/// `None` for an invisible character.
fn plain_form(character: char) -> Option<char> {
    match character {
        _ if character.is_ascii() => Some(character),
        '‘' | '’' | '‚' | '‛' | '‹' | '›' | 'ʼ' | 'ʻ' | '´' | '′' | '׳' => Some('\''),
        '“' | '”' | '„' | '‟' | '«' | '»' | '″' | '״' => Some('"'),
        // Chinese and Japanese put a dot between the parts of a foreign name.
        '·' | '・' | '･' | '‧' => Some(' '),
        '−' => Some('-'),
        _ if get_general_category(character) == GeneralCategory::DashPunctuation => Some('-'),
        _ if character.is_whitespace() => Some(' '),
        _ if is_invisible(character) => None,
        _ => Some(character),
    }
}
