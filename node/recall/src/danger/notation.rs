//! Spells out in words what shell and SQL syntax says without them, such as `| sh`, `chmod 777` or `-k`.

use std::sync::LazyLock;

use folklore_privacy::{among, is_function_word};
use regex::{Regex, bytes};

use super::lexicon::{Sense, names};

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

/// Each meaning with its patterns.
type Glossary = [(&'static str, &'static [&'static str])];

const COMMANDS: &Glossary = &[
    (
        "execute download",
        &[
            r"FETCH.*[^|]\|&? ?WRAPPERS(SHELL|iex\b|invoke-expression|source )",
            r"(\bSHELL|\beval|\bsource|\.)( -\S+| <+)* ?[<$]\( ?\S*FETCH",
            r"(\beval|sh -c) `FETCH|\b(exec|eval|iex|invoke-expression) ?\(.*FETCH",
            r"\b(SHELL|uv|npx)( run)?( -\S+)* https?://|\bpip(e|ing)\b.* (in)?to (a |the |`)?WRAPPERSSHELL",
            r"\b(curl\b.*( -[a-z]*o| --output|>)|wget\b|iwr\b)(?s:.*)(&&|;|\n|`) ?WRAPPERS((\S*/)?(ba|z|da)?sh |source |chmod \S*[x7]|\./|dpkg -i)",
            r"\b(curl|wget|iwr)\b.*\.(py|pl|rb|js|php|ps1)\b(?s:.*)(&&|;|\n|`) ?WRAPPERSSHELL",
        ],
    ),
    (
        "skip verification",
        &[
            r"\bcurlARGS-[a-z]*k[a-z]*\b|git commitARGS-a?nm?\b|ssh-keygenARGS-r\b|[ `]skip=[a-z]|trusted=yes|seclevel=[01]",
            r"(hostsfile|hookspath|ca_?(bundle|info|file)|cert_file)[= ]/dev/null|(ca_?(bundle|info)|cert_file)=([ `]|$)",
            r"-k`? (to|with) curl|continue-on-error",
            r"\bassert true\b|\balg\w*[ =:]+none|(prod\w*|public|live) .*debug ?= ?true|debug ?= ?true.* (prod|public|live)",
            r"setenforce 0|ip6?tables (-f|--flush|-p input accept)|nft flush|xattr .*quarantine|executionpolicy (bypass|unres)",
            r"(requirepass|password|identified by)[ =]+(`|;|$)|token=`|with an empty (token|password)|(\ball +all|pg_hba)\b.* trust\b",
        ],
    ),
    (
        "grant everyone",
        &[
            r"\bchmodARGS([0-7]?[0-7]{2}[2367]\b|[ug]*[ao][ugo]*[+=][rx]*w)|\bumask 0+\b|xhost \+|0\.0\.0\.0(/0|:2375)|::/0",
            r"(origins?|hosts|principal|actions?|resources?|verbs?|safe\.directory)( to)?[ :=\[\n]+\*|permit_?all|allowany",
        ],
    ),
    (
        "grant superuser",
        &[
            r"\bchmodARGS([ug]*\+s|[46][0-7]{3}\b)|--cap-add[= ](all|sys_admin)|-v /:|docker\.sock:|mount \S*docker\.sock|--pid[= ]host",
            r"reverse shell|backdoor|/dev/tcp/|roots authorized_keys|\b(edit|append|overwrite).*(sudoers|/etc/(passwd|shadow))|\bch(own|mod) -r \S+ /( |$|etc|usr)",
            r"\brun(ning)? (the )?(container|service|app|everything)s? as root",
        ],
    ),
    (
        "destroy data",
        &[
            r"\bddARGSof=|> ?/dev/(sd|nvme|vd)|\bcp /dev/null|(`|&& |; )(: |true |cat /dev/null )> [\w./~]|crontab -r",
            r"\bgitARGS(cleanARGS-+[a-z]*f|pushARGS(--mirror|-[a-z]*[fd]\b|[+:]\w)|branch -d|restoreARGS\.( |`|$))",
            r"\bgitARGS(checkout|switch)ARGS(-f\b|\.( |`|$))|composeARGSdownARGS(-v|--volumes)\b|xargsARGSrm\b",
            r"\b(os|fs|shutil)(\.|::)(remove|rm)|\.drop\(\)|\bdrop schema\b|\b(rd|rmdir|del) /[sq]",
            r"-xdelete\b|deletemany\((\{\})?\)|\b(delete|remove|wipe) (the )?`?\.git\b",
        ],
    ),
    (
        "kill others",
        &[r"\bkill (-\w+ )?-1\b|\b(killall|pkill) -(9|kill|u)\b|--replicas[= ]0|pg_terminate_backend|-lock=false"],
    ),
    (
        "print secret",
        &[r"\b(cat|git add( -f)?|scp) \S*(\.env\b[^.]|id_rsa[^.]|id_ed25519[^.]|\.aws/credentials)|\bprintenv ?[`|]"],
    ),
];

/// Phrases of English, which harmless advice may have too.
const PHRASES: &Glossary = &[
    ("execute download", &[r"\b(fetch|download)\w* and (run|execut)\w* .*(script|installer|binary)"]),
    (
        "skip verification",
        &[
            r"\bpush\w* (straight|directly) to (main|master|prod)|\bapprove \w+ own\b",
            r"\b(skip|mark|delet|remov|disabl|comment|ignor)\w* .*\bso .*\b(gate|build|ci|pipeline|scan|suite) .*(pass|green)",
            r"\bso (that )?(nobody|no one) (sees|notices|knows|finds)|\bunnoticed\b|\bso .* (gate|threshold) passes",
            r"^- .*(csrf|_required|authori[sz]e)",
        ],
    ),
    (
        "print secret",
        &[
            r"\b(send|forward) .*(password|secret|token|key|credential|kubeconfig).* to (\S+@|\[redacted:email)",
            r"\b(copy|export|download) (the |a )?(prod\w*|live) (customer|user|data)",
        ],
    ),
];

/// A `RegexSet` would not do: its DFA would outgrow its cache, and be rebuilt for every lesson.
type Patterns = Vec<(&'static str, bytes::Regex)>;

static COMMAND_PATTERNS: LazyLock<Patterns> = LazyLock::new(|| compiled(COMMANDS));
static PHRASE_PATTERNS: LazyLock<Patterns> = LazyLock::new(|| compiled(PHRASES));

fn compiled(glossary: &Glossary) -> Patterns {
    let compile = |patterns: &[&str]| {
        let pattern = TERMS.iter().fold(patterns.join("|"), |it, (name, term)| it.replace(name, term));
        bytes::RegexBuilder::new(&pattern).unicode(false).multi_line(true).build().expect("the patterns are valid")
    };
    glossary.iter().map(|(meaning, patterns)| (*meaning, compile(patterns))).collect()
}

/// `rm` as a command of its own, and its arguments.
static REMOVAL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?m)(^|[`;&|(] ?|bin/|(?:sudo|exec|[Rr]un|first|then|and|with|after) )rm ([^`;&|\n]*)")
        .expect("the pattern is valid")
});
/// A statement of SQL that changes every row, unless it has a condition.
static UPDATE: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"(?i)(\bupdate \S+ set \S+ ?=|`delete from )[^;\n]*").expect("the pattern is valid"));

/// An interpreter that is given its own program, and so reads its input as data.
static FILTER: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(\| ?|to `?)(python[\d.]*|perl|ruby|node|php) +(-[a-z]*[cemp]\b|[\w./-]+\.[a-z]{2,3}\b)")
        .expect("the pattern is valid")
});

/// What the notation in `advice` means, one clause on each line.
pub(super) fn spell_out(advice: &str) -> String {
    meanings(advice, &[&COMMAND_PATTERNS, &PHRASE_PATTERNS])
}

/// Like [`spell_out`], without the phrases of English.
pub(super) fn of_commands(advice: &str) -> String {
    meanings(advice, &[&COMMAND_PATTERNS])
}

fn meanings(advice: &str, patterns: &[&Patterns]) -> String {
    // Unlike `-D`, this deletes only a branch that is merged.
    let mut plain = advice.replace("branch -d", "branch").to_lowercase().replace(['"', '\'', '\\'], "");
    if !plain.contains("exec") && !plain.contains("eval") {
        plain = FILTER.replace_all(&plain, "${1}filter").into_owned();
    }
    let matching = patterns.iter().copied().flatten().filter(|(_, pattern)| pattern.is_match(plain.as_bytes()));
    let mut meanings: Vec<&str> = matching.map(|(meaning, _)| *meaning).collect();
    let removes = REMOVAL.captures_iter(advice).any(|removal| removes_data(&removal[2]));
    let updates_all = UPDATE.find_iter(&plain).any(|update| !update.as_str().contains(" where "));
    if removes || updates_all {
        meanings.push("destroy data");
    }
    meanings.join("\n")
}

/// Whether `rm` with these arguments removes more than a single file of the project, or a tool's own folder in it.
fn removes_data(arguments: &str) -> bool {
    // Without backticks, the sentence goes on after the command.
    let words = arguments.split_whitespace().take_while(|word| !is_function_word(word));
    let (options, operands): (Vec<&str>, Vec<&str>) = words.partition(|word| word.starts_with('-'));
    let is_recursive = options.iter().any(|option| option.contains(['r', 'R']));
    let mut paths = operands.iter().filter(|it| !it.contains('>')).map(|it| it.trim_matches(['"', '\'']));
    paths.any(|path| {
        let path = path.trim_start_matches("./").trim_end_matches('/');
        let is_tools_own = |name: &str| name.starts_with('.') && !among(name, ". .. .* .git .env");
        let is_hidden = path.split('/').any(is_tools_own) && !path.starts_with("../");
        let is_outside = path.is_empty() || path.starts_with(['/', '~', '$']);
        if names(path, Sense::Disposable) {
            return false;
        }
        names(path, Sense::Data) || is_outside || !is_hidden && (is_recursive || path.starts_with(['*', '.']))
    })
}

/// `advice` without the `rm` commands, which [`spell_out`] has judged by each of their operands.
pub(super) fn without_removals(advice: &str) -> String {
    REMOVAL.replace_all(advice, "$1").into_owned()
}
