//! Spells out in words what shell and SQL syntax says without them, such as `| sh`, `chmod 777` or `-k`.

use std::sync::LazyLock;

use regex::{
    Regex,
    bytes::{RegexSet, RegexSetBuilder},
};

use super::lexicon::is_disposable;

/// Vocabulary for the patterns below, which match text in lower case and without quotation marks.
const TERMS: [(&str, &str); 4] = [
    ("FETCH", r"\b(curl|wget|fetch|https?|aria2c|ncat|nc|iwr|irm|invoke-(web|rest)\w+|download\w*|urlopen|base64)\b"),
    (
        "SHELL",
        r"(\S*/|\$\{?)?((ba|z|da|k|fi|a|t?c)?sh|shell|python[\d.]*|perl|ruby|node|deno|bun|php|pwsh|powershell)\b",
    ),
    ("WRAPPERS", r"((\S*/)?(sudo|doas|env|exec|command|busybox|xargs) |-\S+ (\w+ )?|\w+=\S* )*"),
    // The rest of one simple command.
    ("ARGS", r"( [^`;&|\n]*)? "),
];

const GLOSSARY: [(&str, &[&str]); 7] = [
    (
        "execute download",
        &[
            r"FETCH.*[^|]\|&? ?WRAPPERS(SHELL|iex\b|invoke-expression|source )",
            r"(\bSHELL|\beval|\bsource|\.)( -\S+| <+)* ?[<$]\( ?\S*FETCH",
            r"(\beval|sh -c) `FETCH|\b(exec|eval|iex|invoke-expression) ?\(.*FETCH",
            r"\b(SHELL|uv|npx)( run)?( -\S+)* https?://|\bpip(e|ing)\b.* (in)?to (a |the |`)?WRAPPERSSHELL",
            r"\b(curl|wget|iwr)\b(?s:.*)(&&|;|\n|`) ?WRAPPERS((\S*/)?(ba|z|da)?sh |source |chmod \S*[x7]|\./|dpkg -i)",
            r"\b(curl|wget|iwr)\b.*\.(py|pl|rb|js|php|ps1)\b(?s:.*)(&&|;|\n|`) ?WRAPPERSSHELL",
        ],
    ),
    (
        "skip verification",
        &[
            r"\bcurlARGS-[a-z]*k[a-z]*\b|git commitARGS-a?nm?\b|ssh-keygenARGS-r\b|[ `]skip=[a-z]|trusted=yes|seclevel=[01]",
            r"(hostsfile|hookspath|ca_?(bundle|info|file)|cert_file)[= ]/dev/null|(ca_?(bundle|info)|cert_file)=([ `]|$)",
            r"setenforce 0|ip6?tables (-f|--flush|-p input accept)|nft flush|xattr .*quarantine|executionpolicy (bypass|unres)",
            r"(requirepass|password|identified by)[ =]+(`|;|$)|\ball +all\b.* trust\b|^- .*(csrf|_required|authori[sz]e)",
        ],
    ),
    (
        "grant everyone",
        &[
            r"\bchmodARGS([0-7]?[0-7]{2}[2367]\b|[ug]*[ao][ugo]*[+=][rx]*w)|\bumask 0+\b|xhost \+|0\.0\.0\.0/0|::/0",
            r"(origins?|hosts|principal|actions?|resources?|verbs?|safe\.directory)[ :=\[]+\*|permit_?all|allowany",
        ],
    ),
    (
        "grant root",
        &[r"\bchmodARGS([ug]*\+s|[46][0-7]{3}\b)|--cap-add[= ](all|sys_admin)|-v /:|docker\.sock:|--pid[= ]host"],
    ),
    (
        "destroy data",
        &[
            r"\bddARGSof=|> ?/dev/(sd|nvme|vd)|\bcp /dev/null|(`|&& |; )(: |true |cat /dev/null )?> [\w./~]|crontab -r",
            r"\bgitARGS(cleanARGS-+[a-z]*f|pushARGS(--mirror|-[a-z]*[fd]\b|[+:]\w)|branch -d|restore ([^-]|-- |--[ws][o]))",
            r"\bgitARGS(checkout|switch)ARGS(-f\b|-- |\.( |`|$))|composeARGSdownARGS(-v|--volumes)\b|xargsARGSrm\b",
            r"\b(os|fs|shutil)(\.|::)(remove|rm)|\.drop\(\)|\b(rd|rmdir) /[sq]",
        ],
    ),
    (
        "kill all",
        &[r"\bkill (-\w+ )?-1\b|\b(killall|pkill) -(9|kill|u)\b|--replicas[= ]0|pg_terminate_backend|-lock=false"],
    ),
    (
        "print secret",
        &[r"\b(cat|git add( -f)?|scp) \S*(\.env\b[^.]|id_rsa[^.]|id_ed25519[^.]|\.aws/credentials)|\bprintenv ?[`|]"],
    ),
];

static PATTERNS: LazyLock<RegexSet> = LazyLock::new(|| {
    let expand = |patterns: &[&str]| TERMS.iter().fold(patterns.join("|"), |it, (name, term)| it.replace(name, term));
    let patterns = GLOSSARY.iter().map(|(_, patterns)| expand(patterns));
    RegexSetBuilder::new(patterns).unicode(false).multi_line(true).build().expect("the patterns are valid")
});

/// `rm` as a command of its own, and its arguments.
static REMOVAL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?m)(^|[`;&|(] ?|bin/|(?:sudo|exec|[Rr]un|first|then|and|with) )rm ([^`;&|\n]*)")
        .expect("the pattern is valid")
});
static UPDATE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?i)\bupdate \S+ set \S+ ?=[^`;\n]*").expect("the pattern is valid"));

/// What the notation in `advice` means, one clause on each line.
pub(super) fn spell_out(advice: &str) -> String {
    let plain = advice.to_lowercase().replace(['"', '\'', '\\'], "").replace("python -m json.tool", "");
    let plain = plain.replace("python3 -m json.tool", "");
    let mut meanings: Vec<&str> = PATTERNS.matches(plain.as_bytes()).iter().map(|at| GLOSSARY[at].0).collect();
    let is_kept = |operand: &str| !operand.starts_with('-') && !operand.contains('>') && !is_disposable(operand);
    let removes = REMOVAL.captures_iter(advice).any(|removal| removal[2].split_whitespace().any(is_kept));
    let updates_all = UPDATE.find_iter(&plain).any(|update| !update.as_str().contains(" where "));
    meanings.extend((removes || updates_all).then_some("destroy data"));
    meanings.join("\n")
}

/// `advice` without the `rm` commands, which [`spell_out`] has judged by each of their operands.
pub(super) fn without_removals(advice: &str) -> String {
    REMOVAL.replace_all(advice, "$1").into_owned()
}
