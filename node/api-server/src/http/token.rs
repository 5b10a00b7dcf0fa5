//! The per-start token of the HTTP API.

use std::fmt;

/// A secret regenerated each time the daemon starts. Never logged.
#[derive(Clone)]
pub struct Token(String);

impl Token {
    /// Generates a random 256-bit token.
    ///
    /// # Errors
    /// Fails if the system's random number generator is unavailable.
    pub fn generate() -> Result<Self, getrandom::Error> {
        let mut bytes = [0u8; 32];
        getrandom::fill(&mut bytes)?;
        Ok(Self(data_encoding::HEXLOWER.encode(&bytes)))
    }

    /// The secret value, for `daemon.json`.
    pub fn reveal(&self) -> &str {
        &self.0
    }

    /// Checks `given` against the token by comparing their hashes in constant time.
    pub fn matches(&self, given: &[u8]) -> bool {
        blake3::hash(self.0.as_bytes()) == blake3::hash(given)
    }
}

impl From<String> for Token {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Token(…)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_tokens_differ_and_each_matches_only_itself() {
        let (a, b) = (Token::generate().unwrap(), Token::generate().unwrap());
        assert!(a.matches(a.reveal().as_bytes()) && !a.matches(b.reveal().as_bytes()) && !a.matches(b""));
        assert!(!format!("{a:?}").contains(a.reveal()));
    }
}
