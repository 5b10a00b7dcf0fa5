//! Finds the rules that a linter's output cites.
//!
//! The names are hashed into stored tags, so a pattern may be added but must not change what it captures.

use crate::text::{among, head};

/// Rules that are taken from one output.
const MAX_RULES: usize = 8;
/// Linters report the compiler's errors under these names.
const COMPILER: &str = "typecheck compile syntax syntax-error invalid-syntax parse E999";

/// The distinct rules, in the order of their first finding.
pub(crate) fn rules(output: &str) -> Vec<String> {
    let finding = regex!(
        // The rule follows the location: `a.py:1:8: F401 …`, `a.rb:1:1: C: Style/Next: …`, `a.ts:1:1 lint/style/x`.
        r"\.\w+[:(][0-9]+(?:[:,][0-9]+)?\)?:? (?:(?:error|warning|[A-Z]:) )?(?:\[Correctable\] )?",
        r"(?:lint/\w+/(\w+)|([A-Z]{1,4}[0-9]{3,4})\b|([A-Z]\w+(?:/[A-Z]\w+)+):)",
        // It ends the line: `a.go:1:2: … (errcheck)`, `a.py:1: error: … [no-untyped-def]`, `  1:2  error  …  eqeqeq`.
        r"|\.\w+:[0-9]+:[0-9]+: .* \(([a-z][\w-]{2,})\)$",
        r"|\.\w+:[0-9]+:(?:[0-9]+:)? .* \[(?:Error/|-Werror[=,])?([\w@/-]{4,})\]$",
        r"|(?:^| )[0-9]+:[0-9]+ +(?:error|✖) +\S.*  ([a-z@][\w@/-]+)$",
        // It stands apart from the location, as in the reports of Clippy, ShellCheck, Ruff and Oxlint.
        r"|rust-clippy/\S+#(\w+)$|\^-*\^? (SC[0-9]{4})\b|^([A-Z]{1,4}[0-9]{3,4}) (?:\[\*\] )?[A-Z`]",
        r"|^[×x] [a-z-]+\(([a-z-]+)\): |\.\w+ (format|organizeImports) ━",
    );
    let mut found: Vec<String> = Vec::new();
    for line in output.lines().map(|line| head(line.trim(), 500)).filter(|line| finding.is_match(line)) {
        let Some(rule) = finding.captures(line).and_then(|parts| parts.iter().skip(1).flatten().next()) else {
            continue;
        };
        let rule = rule.as_str();
        let is_compiler = among(rule, COMPILER)
            || regex!("^(TS|CS|BC|FS|MSB|NU)[0-9]|^-W").is_match(rule)
            || regex!(r"\): (error|warning) C[0-9]{4}:").is_match(line);
        if !is_compiler && found.len() < MAX_RULES && !found.iter().any(|known| known == rule) {
            found.push(rule.to_owned());
        }
    }
    found
}
