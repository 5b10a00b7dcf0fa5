//! Keeps the constants in the procedure of a reasoning trace. By its digits alone, a modulus might be a phone number.

use super::Supplied;
use crate::sanitize::{
    names::mentions_credential,
    words::{among, is_digits, pieces},
};

/// The digits of a 64-bit number.
const MAX_CONSTANT_BYTES: usize = 20;
/// Words that show a sentence to calculate.
const ARITHMETIC: &str = "mod modulo modulus moduli prime primes constant constants factor multiplier multiply \
    multiplied multiplying times divide divided dividing divisor remainder product sum subtract power square root \
    equals factorial ratio convert speed frequency per overflow infinity bound base xor mask pmod bmod cdot frac";
const OPERATORS: [&str; 8] = [" = ", " % ", " * ", " / ", "^", "×", "÷", "≈"];
/// Words that show a sentence's number to be someone's.
const IDENTIFIERS: &str = "phone telephone tel mobile fax call dial contact account card iban routing ssn social \
    passport license licence id identifier customer client patient employee member user invoice ticket tracking";

impl Supplied {
    /// Keeps the numbers with which a model's `lesson` or its trace calculates, unless either gives one as an
    /// identifier or a credential.
    pub fn keep_constants(&mut self, lesson: &str) {
        let Some(trace) = self.context.writers_input.clone() else { return };
        let lower = lesson.to_lowercase();
        for value in self.doubtful_values(lesson).into_iter().filter(|value| is_number(value)) {
            let number = value.to_lowercase();
            let sentences = lower.lines().chain(trace.lines()).flat_map(|line| line.split(". "));
            let uses: Vec<&str> = sentences.filter(|sentence| sentence.contains(&number)).collect();
            if uses.iter().any(|sentence| calculates(sentence)) && !uses.iter().any(|sentence| identifies(sentence)) {
                self.forget(value);
                self.context_mut().tracked.insert(value.to_owned());
            }
        }
    }
}

/// Whether a value is a decimal or hexadecimal literal, or digits in groups of three.
fn is_number(value: &str) -> bool {
    let is_hex = value.strip_prefix("0x").is_some_and(|digits| u64::from_str_radix(digits, 16).is_ok());
    let is_grouped = value.split(' ').all(is_digits) && value.split(' ').skip(1).all(|group| group.len() == 3);
    value.len() <= MAX_CONSTANT_BYTES && (is_hex || is_grouped || value.parse::<f64>().is_ok())
}

fn calculates(sentence: &str) -> bool {
    OPERATORS.iter().any(|operator| sentence.contains(operator)) || pieces(sentence).any(|word| among(word, ARITHMETIC))
}

fn identifies(sentence: &str) -> bool {
    mentions_credential(sentence) || pieces(sentence).any(|word| among(word, IDENTIFIERS))
}
