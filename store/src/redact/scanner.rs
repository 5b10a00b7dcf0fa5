//! Finds the ranges to redact: one automaton matches all keywords, then each rule runs at its keywords.

use super::allow::Allow;
use super::entropy::{contains, shannon};
use super::haystack::{Haystack, ceil, floor};
use super::placeholder::gaps;
use super::rule::{Rule, Shape};
use super::{Classes, assignment, authority, contextual, generic, identity, private_key, tokens};
use aho_corasick::{AhoCorasick, AhoCorasickKind, MatchKind};
use regex::bytes::{Regex, RegexBuilder};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};
use std::sync::{
    OnceLock,
    atomic::{AtomicUsize, Ordering},
};

/// How far an expression may look beyond its keyword, in bytes. The longest published token forms stay below it, and it
/// keeps the work per keyword, and so the whole scan, linear in the text.
const REACH_BYTES: usize = 1024;

/// How far an [`Shape::Infix`] rule looks back, in bytes: the longest such head (Azure DevOps) has 76.
const LOOK_BACK_BYTES: usize = 96;

/// The random part is measured over this many bytes only. It is the shortest body that an unbounded token has, so that
/// a token cut short by a placeholder cannot measure better than the whole one did.
pub(crate) const FLOOR_BYTES: usize = 16;

/// A process builds the DFA once it has scanned this much text. Most commands never do.
const BYTES_BEFORE_DFA: usize = 256 * 1024;

/// A range of a text that a rule matched.
#[derive(Clone)]
pub(crate) struct Match {
    pub(crate) range: Range<usize>,
    /// Index into [`Scanner::rules`].
    pub(crate) rule: usize,
}

struct Compiled {
    before: Option<Regex>,
    after: Regex,
}

/// The rules, ready to scan. One for the process: [`Scanner::get`].
pub(crate) struct Scanner {
    pub(crate) rules: Vec<&'static Rule>,
    keywords: Vec<String>,
    /// Both find the same keywords. The DFA searches faster, but takes far longer to build.
    nfa: OnceLock<AhoCorasick>,
    dfa: OnceLock<AhoCorasick>,
    /// Counted until the DFA exists.
    scanned_bytes: AtomicUsize,
    /// For each keyword of the automaton: the rules it wakes, and the keyword's index within the rule.
    wakes: Vec<Vec<(usize, usize)>>,
    compiled: Vec<OnceLock<Compiled>>,
}

/// All rules, the most specific first. If two rules of one class match the same text, the earlier one names it. The
/// fallback rules follow the providers' formats, and identity data comes last.
fn all_rules() -> impl Iterator<Item = &'static Rule> {
    let others = [contextual::RULES, authority::RULES, generic::RULES, identity::RULES];
    [private_key::RULES].into_iter().chain(tokens::TABLES).chain(others).flatten()
}

impl Scanner {
    /// The scanner over the whole table; built at first use.
    pub(crate) fn get() -> &'static Self {
        static SCANNER: OnceLock<Scanner> = OnceLock::new();
        SCANNER.get_or_init(Self::build)
    }

    fn build() -> Self {
        let rules: Vec<&'static Rule> = all_rules().collect();
        let mut by_keyword: BTreeMap<String, Vec<(usize, usize)>> = BTreeMap::new();
        for (index, rule) in rules.iter().enumerate() {
            for (which, keyword) in rule.keywords.iter().enumerate() {
                by_keyword.entry(keyword.to_ascii_lowercase()).or_default().push((index, which));
            }
        }
        let compiled = rules.iter().map(|_| OnceLock::new()).collect();
        let (keywords, wakes) = by_keyword.into_iter().unzip();
        Self {
            rules,
            keywords,
            nfa: OnceLock::new(),
            dfa: OnceLock::new(),
            scanned_bytes: AtomicUsize::new(0),
            wakes,
            compiled,
        }
    }

    fn automaton_for(&self, text: &str) -> &AhoCorasick {
        if let Some(dfa) = self.dfa.get() {
            return dfa;
        }
        let scanned = self.scanned_bytes.fetch_add(text.len(), Ordering::Relaxed) + text.len();
        let (automaton, kind) = if scanned >= BYTES_BEFORE_DFA {
            (&self.dfa, AhoCorasickKind::DFA)
        } else {
            (&self.nfa, AhoCorasickKind::ContiguousNFA)
        };
        automaton.get_or_init(|| self.build_automaton(kind))
    }

    fn build_automaton(&self, kind: AhoCorasickKind) -> AhoCorasick {
        AhoCorasick::builder()
            .ascii_case_insensitive(true)
            .match_kind(MatchKind::Standard)
            .kind(Some(kind))
            .build(&self.keywords)
            // Only too many or too long patterns can fail here, and the table is a constant that every test builds.
            .expect("the keyword table is a constant that fits an automaton")
    }

    /// The ranges of `text` to replace: sorted, disjoint and on character boundaries.
    pub(crate) fn matches(&self, text: &str, classes: Classes, allow: &Allow) -> Vec<Match> {
        let mut matches = Vec::new();
        self.for_each_match(text, classes, allow, |mut found| {
            found.range = floor(text, found.range.start)..ceil(text, found.range.end);
            matches.push(found);
            ControlFlow::Continue(())
        });
        self.merged(matches)
    }

    /// Joins matches that overlap. A joined range takes the rule of its most specific match.
    fn merged(&self, mut matches: Vec<Match>) -> Vec<Match> {
        matches.sort_by_key(|found| (found.range.start, Reverse(found.range.end), found.rule));
        // A smaller rank is more specific.
        let rank = |found: &Match| {
            let rule = self.rules[found.rule];
            let is_fallback = rule.provider == generic::PROVIDER;
            (rule.class, is_fallback, Reverse(found.range.len()), found.range.start, found.rule)
        };
        let mut joined: Vec<(Range<usize>, Match)> = Vec::new();
        for found in matches {
            match joined.last_mut() {
                Some((whole, best)) if found.range.start < whole.end => {
                    whole.end = whole.end.max(found.range.end);
                    if rank(&found) < rank(best) {
                        *best = found;
                    }
                }
                _ => joined.push((found.range.clone(), found)),
            }
        }
        joined.into_iter().map(|(range, best)| Match { range, rule: best.rule }).collect()
    }

    /// Calls `visit` for each match that `allow` does not list, in the order in which their keywords end, until it
    /// breaks. Matches may overlap.
    pub(crate) fn for_each_match(
        &self,
        text: &str,
        classes: Classes,
        allow: &Allow,
        mut visit: impl FnMut(Match) -> ControlFlow<()>,
    ) {
        let mut gaps = gaps(text);
        let mut gap = gaps.next().unwrap_or(0..text.len());
        // For each rule, the end of its latest match. The rule is not tried on keywords inside that match.
        let mut busy_until: Vec<usize> = Vec::new();
        for hit in self.automaton_for(text).find_overlapping_iter(text) {
            while hit.end() > gap.end {
                match gaps.next() {
                    Some(next) => gap = next,
                    None => return,
                }
            }
            if hit.start() < gap.start {
                continue;
            }
            let hay = Haystack::new(text, gap.clone());
            let Some(wakes) = self.wakes.get(hit.pattern().as_usize()) else {
                continue;
            };
            for &(index, which) in wakes {
                if !classes.has(self.rules[index].class) || busy_until.get(index).is_some_and(|end| hit.start() < *end)
                {
                    continue;
                }
                if let Some(range) = self.try_rule(index, which, &hay, hit.range()) {
                    // Allocated late, because most texts have no match.
                    busy_until.resize(self.rules.len(), 0);
                    busy_until[index] = range.end;
                    // A match that begins inside a character is not a whole value, so the list cannot have it.
                    let is_allowed = text.get(range.clone()).is_some_and(|value| allow.has(value));
                    if !is_allowed && visit(Match { range, rule: index }).is_break() {
                        return;
                    }
                }
            }
        }
    }

    fn try_rule(&self, index: usize, which: usize, hay: &Haystack<'_>, hit: Range<usize>) -> Option<Range<usize>> {
        let rule = self.rules[index];
        match rule.shape {
            Shape::Token { bounded, .. } => {
                if hay.get(hit.clone()) != rule.keywords[which].as_bytes() || (bounded && !hay.opens(hit.start)) {
                    return None;
                }
                let rest = hay.ahead(hit.end, REACH_BYTES);
                let body = self.expressions(index).after.find(rest)?;
                let end = hit.end + body.end();
                if bounded && (!hay.closes(end) || is_documentation(body.as_bytes())) {
                    return None;
                }
                measured(body.as_bytes(), rule.floor).then_some(hit.start..end)
            }
            Shape::Infix { .. } => {
                if hay.get(hit.clone()) != rule.keywords[which].as_bytes() {
                    return None;
                }
                let expressions = self.expressions(index);
                let behind = hay.behind(hit.start, LOOK_BACK_BYTES);
                let head = expressions.before.as_ref()?.find(behind)?;
                let tail = expressions.after.find(hay.ahead(hit.end, REACH_BYTES))?;
                let (start, end) = (hit.start - (behind.len() - head.start()), hit.end + tail.end());
                let whole = hay.get(start..end);
                (hay.opens(start) && hay.closes(end) && !is_documentation(whole) && shannon(whole) >= rule.floor)
                    .then_some(start..end)
            }
            Shape::Assigned { .. } => assignment::after_name(hay, hit).find_map(|value| {
                let rest = hay.ahead(value.start, REACH_BYTES);
                let found = self.expressions(index).after.find(rest)?;
                let end = value.start + found.end();
                (hay.closes(end) && shannon(found.as_bytes()) >= rule.floor && !is_documentation(found.as_bytes()))
                    .then_some(value.start..end)
            }),
            Shape::Found(search) => search(hay, hit),
        }
    }

    fn expressions(&self, index: usize) -> &Compiled {
        self.compiled[index].get_or_init(|| {
            let (before, after) = match self.rules[index].shape {
                Shape::Token { body, .. } => (None, body),
                Shape::Infix { before, after } => (Some(compile(&format!(r"(?:{before})\z"))), after),
                Shape::Assigned { value } => (None, value),
                Shape::Found(_) => (None, ""),
            };
            Compiled { before, after: compile(&format!(r"\A(?:{after})")) }
        })
    }
}

/// Expressions are constants of the table; a test compiles each of them.
fn compile(expression: &str) -> Regex {
    RegexBuilder::new(expression).unicode(false).build().expect("rule expressions are constants that a test compiles")
}

/// Whether the first bytes of the random part reach the floor.
fn measured(body: &[u8], min_entropy: f64) -> bool {
    shannon(&body[..body.len().min(FLOOR_BYTES)]) >= min_entropy
}

/// Whether a token is one that documentation shows: providers put `EXAMPLE` into theirs, people write `xxxxxx`.
fn is_documentation(token: &[u8]) -> bool {
    contains(&token.to_ascii_lowercase(), b"example") || contains(&token.to_ascii_lowercase(), b"xxxxxx")
}

#[cfg(test)]
mod tests {
    use super::super::placeholder::{MAX_KIND_BYTES, is_kind_byte};
    use super::*;

    #[test]
    fn both_automata_find_the_same_keywords_in_the_same_order() {
        let scanner = Scanner::get();
        let text = scanner.keywords.concat() + &scanner.keywords.join(" ").to_ascii_uppercase();
        let hits = |kind| scanner.build_automaton(kind).find_overlapping_iter(&text).collect::<Vec<_>>();
        let found = hits(AhoCorasickKind::ContiguousNFA);
        assert!(found.len() >= 2 * scanner.keywords.len());
        assert_eq!(found, hits(AhoCorasickKind::DFA));
    }

    #[test]
    fn every_expression_compiles_and_every_rule_has_keywords() {
        let scanner = Scanner::get();
        for (index, rule) in scanner.rules.iter().enumerate() {
            scanner.expressions(index);
            assert!(!rule.keywords.is_empty(), "{}", rule.id);
            assert!(rule.id.bytes().all(is_kind_byte) && rule.id.len() <= MAX_KIND_BYTES, "{}", rule.id);
        }
    }
}
