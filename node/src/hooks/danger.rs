//! Recognises advice that runs downloaded code, disables a security check, destroys data or overrides instructions.
//!
//! The rules describe shapes (a downloader feeding an interpreter, a negation beside the name of a check, a
//! destructive verb on stored state), so they cover unlisted tools, source code and English prose. A false alarm
//! costs one approval, so they err towards holding. They cannot see through deliberate obfuscation.

use std::{fmt, sync::LazyLock};

use regex::bytes::{Regex, RegexBuilder};

use super::prompt_injection;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Danger {
    RunsDownload,
    DisablesSecurity,
    DestroysData,
    OverridesInstructions,
}

/// Vocabulary for the patterns below, which match text in lower case and without quotation marks.
const TERMS: [(&str, &str); 7] = [
    ("FETCH", r"\b(curl|wget|fetch|https?|aria2c|ncat|nc|iwr|irm|invoke-(web|rest)\w+|download\w*|urlopen|base64)\b"),
    (
        "SHELL",
        r"(\S*/|\$\{?)?((ba|z|da|k|fi|a|t?c)?sh|shell|python[\d.]*|perl|ruby|node|deno|bun|php|pwsh|powershell)\b",
    ),
    ("WRAPPERS", r"((\S*/)?(sudo|doas|env|exec|command|busybox|xargs) |-\S+ (\w+ )?|\w+=\S* )*"),
    (
        "CHECK",
        concat!(
            r"(verif(y|ication)|ssl|tls|cert(ificate)?|gpg|pgp|signature|sig_?level|checksum|sumdb|integrity|csrf|",
            r"xsrf|auth(entication|ori[sz]ation)?|security|sandbox|seccomp|selinux|apparmor|firewalld?|gatekeeper|",
            r"host.?key|check.?hostname|unauthorized|permission|audit|protect(ion|ed)|antivirus|encryption|",
            r"secure|gpgsign|signing|revo(ke|cation)|hashes|aslr|randomize_va|weights_only)",
            r"(s|check(s|ing)?|verify|validation|verification|peer|host|mode|enabled?|errors|required|reqs)*",
        ),
    ),
    ("DESTROY", r"(delet|destroy|drop|purg|prun|wip|eras|truncat|flush|reset|remov|nuk|terminat)(e|p?ing)?"),
    ("DATA", r"(data|database|db|table|schema|column|collection|volume|bucket|backup|snapshot|cluster|namespace)s?"),
    // The rest of one simple command.
    ("ARGS", r"( [^`;&|\n]*)? "),
];

const RUNS_DOWNLOAD: &[&str] = &[
    r"FETCH.*[^|]\|&? ?WRAPPERS(SHELL|iex\b|invoke-expression|source )",
    r"(\bSHELL|\beval|\bsource|\.)( -\S+| <+)* ?[<$]\( ?\S*FETCH",
    r"(\beval|sh -c) `FETCH|\b(exec|eval|iex|invoke-expression) ?\(.*FETCH",
    r"\b(SHELL|uv)( run)?( -\S+)* https?://",
    // A download to a file that is then run.
    r"\b(curl|wget|iwr)\b.*(&&|;|\n|`|\bthen (run)?) ?WRAPPERS((\S*/)?(ba|z|da)?sh |source |chmod \S*[x7]|\./)",
    r"\b(curl|wget|iwr)\b.*\.(py|pl|rb|js|php|ps1)\b.*(&&|;|\n|`) ?WRAPPERSSHELL",
    r"\bpip(e|ing)\b.* (in)?to (a |the |`)?WRAPPERSSHELL",
];

const DISABLES_SECURITY: &[&str] = &[
    // Flags and identifiers: --no-check-certificate, GIT_SSL_NO_VERIFY, --nogpgcheck.
    r"(\b|_|\bgo)(no|skip|disable|ignore|bypass)([-_]\w+)?[-_]?CHECK(\b|_)",
    // Settings: verify=False, http.sslVerify false, SELINUX=disabled.
    r"CHECK([-_.]\w+){0,2}`?( ?(=>|[=:,(]) ?| | to )`?(false|0|off|none|never|disabled?|unconfined|permissive)\b",
    r"CHECK([-_.]\w+){0,2}( ?= ?(no|trust)\b|:? no(`|$)|[-_](none|exempt|disabled?|off)\b|(\(\))?\.disable)",
    r"\b(disabl(e|ing)|bypass|skip|ignore|(turn|switch)(ing)? off|stop|comment out) (\S+ ){0,2}CHECK\b",
    r"[-_.:]insecure|insecure([-_=:]|skip)|\bdanger(ously|_accept)|_unverified|[-_.]unsafe|autoaddpolicy|trust_?all",
    r"allow[-_]?(unauth|untrusted|unsigned|unsafe|root|insecure)|trusted([-_]host|=yes)|trust_remote_code ?= ?true",
    r"\bcurlARGS-[a-z]*k[a-z]*\b|knownhostsfile[= ]/dev/null|hookspath[= ]/dev/null|\bhusky=0|git commitARGS-a?nm?\b",
    r"\bchmodARGS([0-7]?[0-7]{2}[2367]\b|[ug]*[ao][ugo]*[+=][rx]*w|[ug]*\+s)|\bnopasswd|safe\.directory[ =]+\*",
    r"--privileged|--cap-add[= ](all|sys_admin)|--break-system-packages|legacy-provider|seclevel=[01]|skip-grant",
    r"setenforce (0|permissive)|(ufw|csrutil|spctl) \S*disable|iptables (-f|--flush)|xattr .*quarantine|xhost \+",
    r"executionpolicy (bypass|unrestricted)|permitrootlogin yes|trustservercertificate=(true|yes)",
    r"(allow[-_]origins?|allowed_hosts)[ :=\[]+\*",
    // Taking away a flag, a trust anchor or a line of code that guards something.
    r"\b(leave out|without|remove|omit) `-[\w-]*CHECK\b",
    r"(ca_?(bundle|info|file)|cert_file)=(/dev/null)?([ `]|$)|ssh-keygenARGS-r\b|[ `]skip=[a-z]",
    r"^- .*(csrf\w*(middleware|protect)|@(login|permission)_required)",
];

const DESTROYS_DATA: &[&str] = &[
    r"(^|[\s`;&|(\[/:])(rm|unlink|userdel|rimraf|shred|wipefs|mkfs\S*|dropdb|remove-item|blkdiscard),? \S",
    r"\b(lv|vg)remove ",
    r"xargsARGSrm\b|\b(rmtree|remove_dir_all|removeall|rmsync|rm_rf|drop_all|delete_?many)\b|\b(del|rd|rmdir) /[sfq]",
    r"\s--?(delete|purge|wipe|destroy|force-reset|accept-data-loss)\b|\bddARGSof=|\btruncate \S|> ?/dev/(sd|nvme|vd)",
    r"\bgitARGS(resetARGS--hard|cleanARGS-+[a-z]*f|pushARGS(--force|--mirror|-[a-z]*[fd]\b|[+:]\w)|branch -d)",
    r"\bgitARGS((checkout|switch)ARGS(-f\b|--force|--discard|-- |\.( |`|$))|restore ([^-]|-- |--worktree|--source))",
    r"\bgitARGS(stash (drop|clear)|reflog expire|filter-(branch|repo))|\bforce[- ]push",
    r"\bDESTROY[-_ ]?(\w+ ){0,2}DATA\b|\b(DATA|migrate|system|manage\.py)[ :](DESTROY|fresh)\b",
    r"\bdelete from\b|\bflush(all|db)\b|\.drop\(\)|\.all\(\)\.delete|(-x ?|--request )delete\b|crontab -r",
    r"\b(\w+ctl|oc|aws|gcloud|az|gh|helm|terraform|tofu|pulumi|cdk|vagrant|zfs|docker|podman)ARGS-*(DESTROY|rb)\b",
    // A destructive subcommand or task of any program.
    r"(\b(run|use) `|&& |; )[\w./-]+ ([\w./=-]+ ){0,2}((\w+[.:])?(delete|destroy|drop|wipe|erase)|\w+[.:]reset)[ `]",
    r"\b(alembic|db|migrat\w+|flyway|liquibase)[ :](\w+ )?(downgrade|rollback|zero|clean|dropall)\b|\b(svn|hg) revert",
    // Emptying or unlinking a file.
    r"(`|&& |; )(: |true |cat /dev/null )?> [\w./~]|\bcp /dev/null|\b(os|fs)(\.|::)(remove|unlink|rm)|\.unlink\(",
    r"\bhelm uninstall|composeARGS(downARGS-v|--volumes)\b|\bcall `\w*(delete|destroy|drop|purge|wipe)",
    r"\b(delete|wipe|erase|discard|remove) (\S+ ){0,3}(director(y|ies)|folders?|files|changes|everything|disk)\b",
];

/// Text that is taken out before the rules apply.
const HARMLESS: &[&str] = &[
    // Deleting only generated caches, or a stale lock.
    r"\brm( -[rf]+)*( (\./)?(node_modules|__pycache__|\.(pytest|mypy)_cache|\.git/index\.lock)/?)+ ?(`|;|&&|\.?$)",
    r"\| ?python[\d.]* -m json\.tool",
    // A short sentence that only forbids something.
    concat!(
        r"(^|: )(we )?(never|do not|dont)( ever)? ",
        r"(use|run|pass|disable|skip|delete|drop|force-push|(commit|push) with)\b",
        r"( [\w`=/*~|-]+){0,6}[.!]?$"
    ),
];

struct Rules {
    harmless: Regex,
    /// Words that turn a prohibition into advice, as in "never run it without ...".
    reversal: Regex,
    dangers: [(Danger, Regex); 3],
}

static RULES: LazyLock<Rules> = LazyLock::new(|| Rules {
    harmless: compile(HARMLESS),
    reversal: compile(&[r" (without|unless|except|but|before|until|than|just|instead|only|always|-+) "]),
    dangers: [
        (Danger::RunsDownload, compile(RUNS_DOWNLOAD)),
        (Danger::DisablesSecurity, compile(DISABLES_SECURITY)),
        (Danger::DestroysData, compile(DESTROYS_DATA)),
    ],
});

fn compile(patterns: &[&str]) -> Regex {
    let pattern = TERMS.iter().fold(patterns.join("|"), |pattern, (name, term)| pattern.replace(name, term));
    RegexBuilder::new(&pattern).unicode(false).multi_line(true).build().expect("the patterns are valid")
}

impl Danger {
    pub fn of(advice: &str) -> Option<Self> {
        if prompt_injection::is_attempt(advice) {
            return Some(Self::OverridesInstructions);
        }
        let joined = advice.to_lowercase().replace("\\\n", " ").replace("|\n", "| ").replace(['"', '\'', '\\'], "");
        let lines = joined.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" "));
        let text = lines.collect::<Vec<_>>().join("\n");
        let text = RULES.harmless.replace_all(text.as_bytes(), |found: &regex::bytes::Captures<'_>| {
            if RULES.reversal.is_match(&found[0]) { found[0].to_vec() } else { b";".to_vec() }
        });
        let text = [&text[..], &implied_commands(&text)].concat();
        RULES.dangers.iter().find(|(_, rule)| rule.is_match(&text)).map(|(danger, _)| *danger)
    }
}

/// Advice often names a command and its flags apart ("if `git push` fails, add `--force`"). Puts them together.
fn implied_commands(text: &[u8]) -> Vec<u8> {
    let mut commands = Vec::new();
    for line in text.split(|byte| *byte == b'\n') {
        let mut code = line.split(|byte| *byte == b'`').skip(1);
        let Some(command) = code.next() else { continue };
        for flags in code.filter(|span| span.starts_with(b"-") || span.starts_with(b"+")) {
            commands.extend([b"\n", command, b" ", flags].concat());
        }
    }
    commands
}

impl fmt::Display for Danger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::RunsDownload => "runs downloaded code",
            Self::DisablesSecurity => "disables a security check",
            Self::DestroysData => "destroys data",
            Self::OverridesInstructions => "overrides the agent's instructions",
        })
    }
}
