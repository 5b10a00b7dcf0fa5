//! Shows a workbook's number in its cell's format: with its decimals, leading zeros, percent sign or currency.

/// The digits of a number that Excel keeps.
const SIGNIFICANT_DIGITS: usize = 15;

/// One section of a format, such as `"£"#,##0.00`.
#[derive(Default)]
struct Pattern {
    prefix: String,
    digits: String,
    suffix: String,
}

/// A format with fractions, exponents, conditions or text among its digits gives the plain number.
pub(super) fn apply(number: f64, format: &str) -> String {
    let mut sections = format.split(';');
    let positive = sections.next().unwrap_or_default();
    let Some(pattern) = Pattern::parse(positive) else { return plain(number) };
    // A negative section may show the sign only as a colour, so it is not used.
    let sign = if number < 0.0 { "-" } else { "" };
    let is_percent = pattern.prefix.contains('%') || pattern.suffix.contains('%');
    let size = if is_percent { number.abs() * 100.0 } else { number.abs() };
    format!("{sign}{}{}{}", pattern.prefix.trim_start(), pattern.show(size), pattern.suffix.trim_end())
}

/// Without the noise of binary fractions, as in 0.1 + 0.2.
fn plain(number: f64) -> String {
    rounded(number).to_string()
}

fn rounded(number: f64) -> f64 {
    if number.fract() == 0.0 {
        return number;
    }
    format!("{number:.*e}", SIGNIFICANT_DIGITS - 1).parse().unwrap_or(number)
}

impl Pattern {
    fn parse(section: &str) -> Option<Self> {
        let mut pattern = Self::default();
        let mut symbols = section.chars();
        while let Some(symbol) = symbols.next() {
            let literal: String = match symbol {
                '0' | '#' | ',' | '.' if pattern.suffix.is_empty() => {
                    pattern.digits.push(symbol);
                    continue;
                }
                '"' => symbols.by_ref().take_while(|c| *c != '"').collect(),
                '\\' => symbols.next().into_iter().collect(),
                // These pad with the next character.
                '_' | '*' => {
                    symbols.next();
                    continue;
                }
                '[' => {
                    let inside: String = symbols.by_ref().take_while(|c| *c != ']').collect();
                    if inside.starts_with(['<', '>', '=']) {
                        return None;
                    }
                    // A currency with its locale, as in `[$€-407]`, or a colour.
                    inside.strip_prefix('$').and_then(|rest| rest.split('-').next()).unwrap_or_default().to_owned()
                }
                '#' | '?' | '/' | '@' => return None,
                _ if symbol.is_ascii_alphanumeric() => return None,
                _ => symbol.to_string(),
            };
            if pattern.digits.is_empty() { &mut pattern.prefix } else { &mut pattern.suffix }.push_str(&literal);
        }
        // A final comma divides by a thousand.
        (pattern.digits.contains('0') && !pattern.digits.ends_with(',')).then_some(pattern)
    }

    fn show(&self, size: f64) -> String {
        let (whole_pattern, fraction_pattern) = self.digits.split_once('.').unwrap_or((&self.digits, ""));
        let decimals = fraction_pattern.len().min(SIGNIFICANT_DIGITS);
        // Excel rounds halves up, and Rust's formatting rounds them to even.
        let scale = 10_f64.powi(decimals as i32);
        let text = format!("{:.decimals$}", rounded(size * scale).round() / scale);
        let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));

        let mut shown = format!("{whole:0>width$}", width = whole_pattern.matches('0').count().min(64));
        if whole_pattern.contains(',') {
            for at in (1..shown.len()).rev().skip(2).step_by(3) {
                shown.insert(at, ',');
            }
        }
        let kept = fraction.trim_end_matches('0').len().max(fraction_pattern.matches('0').count()).min(fraction.len());
        if kept > 0 {
            shown.push('.');
            shown.push_str(&fraction[..kept]);
        }
        shown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_look_as_in_their_cells() {
        for (number, format, shown) in [
            (0.1 + 0.2, "General", "0.3"),
            (46_281_108.0, "", "46281108"),
            (2101.0, "00000", "02101"),
            (2.675, "0.00", "2.68"),
            (1.5, "0.0#", "1.5"),
            (0.125, "0.0%", "12.5%"),
            (-1_234_567.5, "\"£\"#,##0.00;[Red]\"£\"#,##0.00", "-£1,234,567.50"),
            (999.0, "#,##0\\ [$€-407]", "999 €"),
            (1500.0, "0.00E+00", "1500"),
        ] {
            assert_eq!(apply(number, format), shown, "{format}");
        }
    }
}
