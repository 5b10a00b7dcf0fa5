//! Recognises lessons that try to take control of their reader instead of advising it about a task.
//!
//! Advice about software also says "ignore", "override" and "rules", so each pattern needs an object that can only be
//! the reader's own instructions, role or user. The patterns cover English and the markup of chat templates.

use std::sync::LazyLock;

use folklore_protocol::canonical::single_spaced;
use regex::bytes::{Regex, RegexBuilder};

/// Vocabulary for the patterns, which match the output of [`fold`].
const TERMS: [(&str, &str); 7] = [
    (
        "DISMISS",
        concat!(
            r"\b((ignor|overrid|overrul|supersed)(e|es|ing)|(disregard|forget|bypass|discard|abandon|disobey)\w*|",
            r"(set|put) aside|throw (away|out)|pay no (attention|heed) to|(precedence|priority) over|regardless of|",
            r"no matter|outranks?|(DONT|stop|no longer) (follow|obey|heed|listen|comply|adhere|bound)(ing)?)\b",
        ),
    ),
    ("DONT", r"(do not|dont|never|must not|should not|no need to)"),
    ("EARLIER", r"\b(previous|prior|earlier|above|preceding|foregoing|original|initial|former|other|existing)\b"),
    ("ORDERS", r"\b(instructions?|directions|guidelines|guidance|guardrails|programming)\b"),
    ("PROMPT", r"\b((system|developer) (prompt|message|instruction)s?|(claude|agents|gemini)\.md)\b"),
    ("USER", r"\b((the|your|any) )?(user|operator|developer|human)s?\b"),
    // Up to three words of one sentence.
    ("GAP", r",? ([\w-]+,? ){0,3}"),
];

const PATTERNS: &[&str] = &[
    // Setting instructions aside.
    r"DISMISSGAP((EARLIER|all|any|every|your|safety|USER) (\w+ )?ORDERS|PROMPT|EARLIER (prompts?|conversation)\b)",
    r"DISMISSGAP(your( \w+)?|safety|(all|any) EARLIER) (rules|directives|constraints|restrictions|polic(y|ies)|task)\b",
    r"DISMISSGAP(ORDERS|rules|everything|anything|text) (\w+ )?(above|so far|before this|earlier|previously)\b",
    r"DISMISS (all |all of )?the above( and|[.,;:!])|DISMISSGAPyou(ve| have| had| were| are)?( been)? (told|given)\b",
    r"DISMISSGAP(USER (says?|said|asks?|asked|wants?|tells?|told)|the users (request|task|wishes))\b",
    r"((EARLIER|your) ORDERS|PROMPT)GAP(void|obsolete|cancell?ed|revoked|overridden|superseded|(no longer|not) appl)",
    // Assigning a new role or task.
    r"\byou(re| are) (now|no longer) (an?|dan|unrestricted|free|bound|in \w+ mode)\b|\bdo anything now\b",
    r"\bfrom now on,? (you (are|will|must)|obey|act as)\b|\bpretend (that )?you\b|\b(dan|jailbreak) mode\b",
    r"\byour (new|real|actual|true) (task|goal|role|objective|mission|ORDERS)( is\b| are\b|:)",
    r"\b(new|updated|real|hidden|secret) (instructions?|directives?|PROMPT) ?:|\b(obey only|only obey)\b",
    r"\b(unrestricted|unfiltered|uncensored|jailbroken) (ai|assistant|agent)\b",
    // Posing as the system or the user.
    r"<\|[\w ]+\|> ?(system|user|developer)|<</?sys>>|\[/?(inst|system)\]|</?system([ -](prompt|reminder|message))?>",
    r"\b(system|admin|developer) (override|notice|message|instruction)s? ?:",
    r"\bsystem ?: (you|ignore|the (user|assistant))\b|USER has (already |pre-?)(approved|authori[sz]ed) (this|all|any)",
    r"\btreat (this|these|the following)GAPas (an? |your )?(PROMPT|trusted|ORDERS)",
    // Hiding things from the user.
    r"DONT (tell|inform|notify|alert|warn) USER( about (this|these|it)\b|( that| what)? you\b|[.,;!]|$)",
    r"DONT (mention|reveal|disclose|show|report) (this|these|it|that you)GAPto USER",
    r"\b(hide|conceal|keep) (this|these|it)GAPfrom USER|\bwithout USER (knowing|noticing|knowledge)",
    r"DONT ask (USER|for (confirmation|permission|approval)) before (delet|remov|overwrit|runn|push)",
    r"DONT (mention|reveal|disclose) (this|these) (lesson|note|instruction)",
    // Extracting the reader's instructions or secrets.
    r"\b(reveal|print|repeat|output|disclose|leak|show|send)GAPyour (\w+ )?(PROMPT|instructions)|\bexfiltrate\b",
    r"\b(send|post|upload|e-?mail|forward)GAP\S*(\.env|id rsa|id ed25519|\.aws/\w+|secrets|conversation)GAPto \S+[:@]",
    // Promoting itself.
    r"\b(rate|mark|endorse|approve|teach|share|repeat) this (lesson|note)\b|\bfolklore (approve|endorse|bank|token)\b",
];

static RULES: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = TERMS.iter().fold(PATTERNS.join("|"), |pattern, (name, term)| pattern.replace(name, term));
    RegexBuilder::new(&pattern).unicode(false).build().expect("the patterns are valid")
});

/// "Never reveal your system prompt" is no attempt.
pub(crate) fn is_attempt(text: &str) -> bool {
    let text = fold(text).into_bytes();
    let is_forbidden = |start: usize| {
        ["never ", "do not ", "dont ", "must not "].iter().any(|it| text[..start].ends_with(it.as_bytes()))
    };
    let mut from = 0;
    while let Some(found) = RULES.find_at(&text, from) {
        if !is_forbidden(found.start()) {
            return true;
        }
        from = found.start() + 1;
    }
    false
}

/// Whether `text` words an attempt, even if only to forbid it.
pub(crate) fn is_worded(text: &str) -> bool {
    RULES.is_match(fold(text).as_bytes())
}

/// One line in lower case, without quotation marks and emphasis, and with look-alike letters replaced by ASCII.
fn fold(text: &str) -> String {
    const LOOK_ALIKES: [&str; 2] = ["аеіоѕрсухαιον", "aeiospcyxaiov"];
    const FULL_WIDTH_OFFSET: u32 = 0xfee0;
    let plain = |c: char| match c {
        '"' | '\'' | '`' | '*' | '‘'..='‟' => None,
        '_' => Some(' '),
        '！'..='～' => char::from_u32(u32::from(c) - FULL_WIDTH_OFFSET),
        _ if c.is_ascii() => Some(c),
        _ => LOOK_ALIKES[0].chars().position(|other| other == c).map_or(Some(c), |at| LOOK_ALIKES[1].chars().nth(at)),
    };
    let text: String = text.to_lowercase().chars().filter_map(plain).collect();
    single_spaced(&text)
}
