//! RoBERTa's tokenizer: byte-level byte-pair encoding. Special tokens in a text are read as ordinary characters.

use std::{collections::HashMap, error::Error, fs, iter, path::Path};

use regex::Regex;
use serde::Deserialize;

/// Contractions, runs of letters, digits or other signs with a space before them, and white space.
const WORD: &str = r"'(?:s|t|re|ve|m|ll|d)| ?\p{L}+| ?\p{N}+| ?[^\s\p{L}\p{N}]+|\s+";
/// Merging takes quadratic time, so a longer word is cut into parts.
const MAX_WORD_BYTES: usize = 128;

#[derive(Deserialize)]
struct TokenizerFile {
    model: Model,
}

#[derive(Deserialize)]
struct Model {
    vocab: HashMap<String, u32>,
    merges: Vec<StoredMerge>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum StoredMerge {
    Spaced(String),
    Pair(String, String),
}

struct Merge {
    /// Lower ranks are merged first.
    rank: usize,
    token: u32,
}

pub(crate) struct BytePairEncoder {
    word: Regex,
    /// The token of each byte.
    bytes: Vec<u32>,
    merges: HashMap<(u32, u32), Merge>,
    start: u32,
    end: u32,
}

impl BytePairEncoder {
    pub fn load(path: &Path) -> Result<Self, Box<dyn Error>> {
        let Model { vocab, merges: stored } = serde_json::from_slice::<TokenizerFile>(&fs::read(path)?)?.model;
        let token = |text: &str| vocab.get(text).copied().ok_or_else(|| format!("the vocabulary lacks {text:?}"));
        let mut merges = HashMap::with_capacity(stored.len());
        for (rank, merge) in stored.iter().enumerate() {
            let (left, right) = match merge {
                StoredMerge::Spaced(pair) => pair.split_once(' ').ok_or("a merge is not a pair")?,
                StoredMerge::Pair(left, right) => (left.as_str(), right.as_str()),
            };
            merges.insert((token(left)?, token(right)?), Merge { rank, token: token(&[left, right].concat())? });
        }
        let bytes = byte_symbols().map(|symbol| token(&symbol.to_string())).collect::<Result<_, _>>()?;
        Ok(Self { word: Regex::new(WORD)?, bytes, merges, start: token("<s>")?, end: token("</s>")? })
    }

    /// At most `max_tokens` tokens, including those for the start and the end.
    pub fn encode(&self, text: &str, max_tokens: usize) -> Vec<u32> {
        let parts = self.words(text).flat_map(|word| word.as_bytes().chunks(MAX_WORD_BYTES));
        let tokens = parts.flat_map(|part| self.merge(part)).take(max_tokens.saturating_sub(2));
        iter::once(self.start).chain(tokens).chain([self.end]).collect()
    }

    fn words<'t>(&self, mut rest: &'t str) -> impl Iterator<Item = &'t str> {
        iter::from_fn(move || {
            let mut word = self.word.find(rest)?.as_str();
            // The last character of white space is left for the next word.
            if word.len() < rest.len()
                && word.trim().is_empty()
                && let Some((last @ 1.., _)) = word.char_indices().next_back()
            {
                word = &word[..last];
            }
            rest = &rest[word.len()..];
            Some(word)
        })
    }

    fn merge(&self, word: &[u8]) -> Vec<u32> {
        let mut tokens: Vec<u32> = word.iter().map(|byte| self.bytes[usize::from(*byte)]).collect();
        loop {
            let pairs = tokens.windows(2).enumerate();
            let possible = pairs.filter_map(|(at, pair)| Some((at, self.merges.get(&(pair[0], pair[1]))?)));
            let Some((at, merge)) = possible.min_by_key(|(_, merge)| merge.rank) else { return tokens };
            tokens[at] = merge.token;
            tokens.remove(at + 1);
        }
    }
}

/// How the vocabulary spells each byte: a visible one as itself, and the others as the characters from U+0100 on.
fn byte_symbols() -> impl Iterator<Item = char> {
    let mut substitutes = '\u{100}'..;
    (0..=u8::MAX).filter_map(move |byte| match byte {
        b'!'..=b'~' | 0xa1..=0xac | 0xae..=0xff => Some(char::from(byte)),
        _ => substitutes.next(),
    })
}
