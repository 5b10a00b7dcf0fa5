//! Finds standing corrections in a user's own turns.

use crate::step::{Step, StepKind};

/// A longer turn is a pasted document or log, whose sentences are not the user's.
const MAX_TURN_BYTES: usize = 1500;
const MAX_RULE_BYTES: usize = 300;

/// Rules that the user stated for all future work, such as "no, we always use pnpm here". English only.
pub fn corrections(task: &str, steps: &[Step<'_>]) -> Vec<String> {
    // A bare "always ..." in a task is a requirement of that task.
    let outlasts_task = |rule: &String| has_lasting_scope(rule) || rule.starts_with("We ");
    let mut found: Vec<String> = rules(task).into_iter().filter(outlasts_task).collect();
    let messages = steps.iter().filter(|step| StepKind::of(step.action) == StepKind::Message);
    for rule in messages.flat_map(|step| rules(step.observation)) {
        if !found.contains(&rule) {
            found.push(rule);
        }
    }
    found
}

fn rules(turn: &str) -> Vec<String> {
    if turn.len() > MAX_TURN_BYTES || !regex!(r"(?i)always|ever|now on|forward|future|\bwe\b|\bthis\b").is_match(turn) {
        return Vec::new();
    }
    // Headings mark a pasted document, and only a harness calls the user a human.
    if regex!(r"(?m)^(#{1,4} \w|\s*(-|[0-9]\.) \*\*)|(?i)human (help|response)").is_match(turn) {
        return Vec::new();
    }
    let own_words = regex!(r#"(?s:```.*?(```|$))|(?s:<[\w-]+>.*</[\w-]+>)|(?m:^(>|    |\t).*)|"[^"]{40,}""#);
    let own_words = own_words.replace_all(turn, "\n");
    let sentences = regex!(r"(?m).+?([.!?]+(\s|$)|$)").find_iter(&own_words);
    let objects = regex!(r"(?i)^\s*(no|nope|wrong|stop|actually|don't|do not)\b").is_match(turn);
    sentences.filter_map(|sentence| rule(sentence.as_str().trim(), objects)).collect()
}

/// The rule that a sentence states. `objects` says that the turn began by contradicting the agent.
fn rule(sentence: &str, objects: bool) -> Option<String> {
    let filler =
        regex!(r"(?i)^((no|nope|wrong|wait|actually|also|and|but|please|remember|note|ok|okay)\b[\s,:;!—–-]*)+");
    let text = filler.replace(sentence.trim_start_matches(['-', '*', ' ']), "");
    // A request may follow the rule in the same sentence.
    let text = regex!(r"(?i)(\b(always|never)\b.*?), (and )?(please|now|so) .*").replace(&text, "$1");
    let directive = regex!(
        r"(?i)(?:^|[,;:—–-] |(?:now on|forward|future|repo|project|here) )(?:please )?",
        r"(we |you |this (?:repo|repository|project|codebase) )?(?:should |must )?",
        r"(always |never |(?:don't|do not) ever )?(?:don't |do not |only )?",
        r"(?:uses?|run|prefer|write|put|keep|commit|push|add|call|install|edit|touch|modify|change|create|name|format",
        r"|test|build|deploy|check|ask|import|delete|remove|pin|merge|rebase|squash|include|avoid|follow|set|pass|sign",
        r"|update|make|mock|log|store|indent|skip|open|start|target|branch|force-push|hard-?code|read|prefix) \S",
    );
    let is_standing = directive.captures_iter(&text).any(|parts| {
        let is_convention = parts.get(1).is_some_and(|subject| !subject.as_str().eq_ignore_ascii_case("you "));
        // "You always skip the tests" is a complaint about the opposite of the rule.
        let is_complaint = regex!(r"(?i)you (always|never)").is_match(&parts[0]);
        let states_usage = is_convention && objects && regex!(r"(?i)\b(uses?|prefer)\b").is_match(&parts[0]);
        let is_instruction = parts.get(2).is_some() || is_convention || !text.to_lowercase().contains("this ");
        !is_complaint
            && (parts.get(2).is_some()
                || states_usage && !parts[0].contains("should")
                || has_lasting_scope(&text) && (is_instruction || objects))
    });
    let is_temporary =
        regex!(r"(?i)^(let.?s|i|hope) |for now|this time|today|just (this )?once|this (task|session|pr)\b|\?")
            .is_match(&text);
    let needs_context = regex!(r"(?i)^(\S+ ){1,4}(it|that|this|them|those)( again| here)?[.!]*$").is_match(&text);
    // The sentence starts or ends a quotation.
    let is_quoted = text.matches(['"', '“', '”']).count() % 2 == 1;
    // A bare "always" or "never" also specifies the feature at hand: "always keep the last message".
    let is_feature = !has_lasting_scope(&text) && !is_about_practice(&text);
    // A rule that names a day ends with it.
    let is_dated = regex!(r"\b[0-9]{4}-[0-9]{2}-[0-9]{2}").is_match(&text);
    if !is_standing
        || is_dated
        || is_feature
        || is_temporary
        || is_quoted
        || needs_context
        || text.len() > MAX_RULE_BYTES
    {
        return None;
    }
    let mut chars = text.trim_end_matches(['.', '!']).chars();
    Some(format!("{}{}.", chars.next()?.to_uppercase(), chars.as_str()))
}

/// Whether a rule is about how work is done, or is stated as the team's own.
fn is_about_practice(rule: &str) -> bool {
    regex!(
        r"(?i)\b(we|here|use[sd]?|run|prefer|ask\w*|edit|touch|commit\w*|push\w*|install|import|deploy|merge|rebase|squash",
        r"|sign|pin|mock|indent|hard-?code|build|format|lint\w*|tests?|branch\w*|prs?|pull requests?|hooks?|comments?",
        r"|docs|docstrings?|changelog|type (hints|annotations)|secrets?|dependenc\w+|migrations?|generated|\w+\.md)\b",
    )
    .is_match(rule)
}

fn has_lasting_scope(text: &str) -> bool {
    regex!(r"(?i)from now on|going forward|^in (the )?future|in this (repo|repository|project|codebase)\b")
        .is_match(text)
}
