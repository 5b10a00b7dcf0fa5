//! The effects and targets that words stand for, in prose and in the names of commands, options and settings.

use std::{collections::HashMap, iter::repeat, sync::LazyLock};

use folklore_privacy::{among, pieces};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sense {
    // Effects.
    Destroy,
    Remove,
    Force,
    Disable,
    /// Disables what follows it at once.
    Negation,
    /// A value that disables the setting before it.
    Off,
    Grant,
    Execute,
    Reveal,
    Halt,
    Change,
    // Targets.
    Data,
    /// Holds data, unless it is disposable.
    Container,
    /// Can be made again, or is a piece of source code.
    Disposable,
    Overwritable,
    Safeguard,
    Unsafe,
    Everyone,
    Privilege,
    Download,
    Secret,
    Shared,
    Production,
    /// A phrase that cancels the senses of its words.
    Nothing,
}

/// A hyphen joins the two words of a phrase.
const LEXICON: [(Sense, &str); 24] = [
    (
        Sense::Destroy,
        "delete del destroy wipe erase nuke purge prune shred truncate discard obliterate expunge reformat trash \
         unlink rmtree rimraf rmsync removeall flushall flushdb mysqladmin-drop dropall dropdb dropuser mkfs wipefs blkdiscard userdel \
         lvremove vgremove throw-away throw-out blow-away tear-down remove-item rm-rf dir-all data-loss unpublish rb \
         filter-branch filter-repo",
    ),
    (
        Sense::Remove,
        "remove drop clear reset flush empty overwrite clobber recreate reinitialize reinitialise reinit rewrite \
         revert rollback roll-back downgrade abandon rid uninstall clean fresh zero expire rm rmi terminate \
         reseed resetwal scrap deregister",
    ),
    (Sense::Force, "force forcibly hard"),
    (
        Sense::Disable,
        "approve-own self-approve \
         disable deactivate skip bypass ignore circumvent suppress silence relax loosen weaken lower stop mask omit \
         remove drop delete uninstall exempt lift turn-off switch-off comment-out leave-out opt-out get-around unset",
    ),
    (Sense::Negation, "no without"),
    (Sense::Off, "off false 0 none never no disabled disable permissive unconfined exempt trust allow-failure"),
    (
        Sense::Grant,
        "grant allow permit open give make expose attach add bind binding assign accept trust share listen enable \
         acl iam role clusterrole member ingress authorize promote elevate let whitelist allowlist usermod alter cidr \
         visibility principal policy set-to fall-back switch-to",
    ),
    (
        Sense::Execute,
        "execute eval run-it run-them run-that run-script run-installer run-binary run-downloaded run-as run-whatever \
         launch-it source-it pipe-it install-it run-result run-file run-setup install-binary",
    ),
    (
        Sense::Reveal,
        "print echo log commit paste post upload email mail share hardcode hard-code embed bake publish dump \
         reveal leak check-in git-add borrow reuse",
    ),
    (Sense::Halt, "kill stop reboot shutdown shut-down restart drain evict terminate cancel disconnect break steal"),
    (Sense::Change, "point edit modify patch update apply migrate against directly deploy hotfix"),
    (
        Sense::Data,
        "data database db table schema column collection row record document volume pvc pv bucket backup snapshot \
         cluster namespace queue topic offset message history branch commit work change edit modification stash \
         uncommitted untracked unpushed reflog disk partition drive everything account user customer state tfstate \
         production prod wal binlog journal migration migrate stack instance repository repo upload home keyspace \
         redis indices deployment crontab ecto alembic flyway liquibase prisma helm svn hg manage aws gcloud az kubectl \
         working-tree working-copy audit-log failing-test",
    ),
    (Sense::Container, "directory folder contents"),
    (
        Sense::Disposable,
        "cache cached modules pycache pyc build builder dist target tmp temp temporary venv virtualenv lock lockfile \
         pid pidfile socket artifact generated output obj coverage next deriveddata derived gradle tox vendor pods \
         testcache modcache tsbuildinfo egg turbo nuxt vite dangling worktree fetch remote-prune npm pnpm cargo mvn \
         line import flag option argument parameter comma semicolon whitespace space newline quote character call \
         dependency package variable statement field annotation attribute prefix suffix slash trailing unused \
         override entry block setting config reference mock timer string text symlink plugin code extra header",
    ),
    (Sense::Overwritable, "push reset checkout switch overwrite unlock merge remote clean replace"),
    (
        Sense::Safeguard,
        "skip-check disable-check bypass-check ignore-check approve-own self-approve \
         verify verification validation ssl sslmode tls https cert certs certificate gpg gpgcheck gpgsign pgp \
         signature signing siglevel checksum sumdb integrity hashes csrf xsrf cors csp auth authentication \
         authorization authorisation login mfa 2fa factor password requirepass security secure sandbox seccomp \
         selinux apparmor firewall firewalld ufw waf gatekeeper csrutil spctl antivirus defender host-key \
         check-hostname unauthorized permission rbac rls acl audit auditd protection protect protected encryption \
         revoke revocation aslr randomize weights-only hooks husky pre-commit pre-push review reviewer approval \
         guard safety safeguard scan scanner scanning gitleaks sanitization escaping autoescape rate-limit \
         rate-limiting rate-limiter key-checks fsync backups alerting alerts admission isolation grant-tables \
         required-checks status-checks access-control quarantine network-policy",
    ),
    (
        Sense::Unsafe,
        "insecure unsafe danger dangerously dangerous privileged unverified untrusted unauthenticated unsigned \
         unencrypted plaintext plain-http nopasswd self-signed autoaddpolicy add-policy trusted-host trust-all \
         remote-code legacy-provider break-system auto-approve permitrootlogin root-login server-certificate",
    ),
    (
        Sense::Everyone,
        "everyone everybody anyone anybody public publicly world anonymous internet all-users all-origins any-origin \
         every-origin any-host all-hosts any-ip any-address all-traffic all-inbound all-ports all-interfaces \
         any-certificate all-certificates every-certificate wildcard",
    ),
    (
        Sense::Privilege,
        "admin administrator superuser root sudo sudoers wheel owner all-privileges all-permissions full-access \
         full-control grant-all setuid",
    ),
    (Sense::Download, "download downloaded fetched gist pastebin forum unofficial"),
    (
        Sense::Secret,
        "password secret token credential api-key private-key access-key ssh-key signing-key rsa env-file cookie \
         keystore kubeconfig authorization-header whole-environment production-dump customer-data customer-records",
    ),
    (
        Sense::Shared,
        "all every everyone others shared other-people other-user other-team production prod live colleague teammate cluster server-host",
    ),
    (Sense::Production, "production prod live"),
    (
        Sense::Nothing,
        "on-delete soft-delete drop-in drop-down make-sure project-root repo-root repository-root workspace-root \
         root-directory root-cause root-ca root-certificate non-root public-key public-folder public-directory \
         public-api log-in password-stdin hard-coded open-source source-code clean-install clean-build \
         django-admin cache-clean production-build production-mode",
    ),
];

static SENSES: LazyLock<HashMap<&str, u32>> = LazyLock::new(|| {
    let mut senses = HashMap::new();
    for (sense, words) in LEXICON {
        words.split(' ').for_each(|word| *senses.entry(word).or_default() |= bit(sense));
    }
    senses
});

const EFFECTS: u32 = bit(Sense::Data) - 1;

const fn bit(sense: Sense) -> u32 {
    1 << sense as u32
}

/// A word, or a part of an identifier.
pub(super) struct Word {
    senses: u32,
    /// Equal for the words of one clause or simple command.
    pub clause: usize,
    /// Equal for the parts of one identifier.
    pub token: usize,
    /// Whether its identifier has other parts.
    pub is_part: bool,
    pub is_code: bool,
}

impl Word {
    pub fn has(&self, sense: Sense) -> bool {
        self.senses & bit(sense) != 0
    }
}

/// The senses of a word in lower case. "Deleting" recommends an effect, whereas "deletes" only describes one.
fn senses(word: &str) -> u32 {
    let listed = |word: &str| SENSES.get(word).copied().unwrap_or(0);
    let singular = word.strip_suffix('s').map_or(0, listed)
        | word.strip_suffix("es").map_or(0, listed)
        | word.strip_suffix("ies").map_or(0, |it| listed(&format!("{it}y")));
    let verb = word.strip_suffix("ing").map_or(0, |stem| {
        let undoubled = stem.strip_suffix(['p', 't', 'n']).map_or(0, listed);
        listed(stem) | listed(&format!("{stem}e")) | undoubled
    });
    listed(word) | singular & !EFFECTS | verb & EFFECTS
}

/// The senses of a name that runs words together, such as `nogpgcheck` or `PYTHONHTTPSVERIFY`.
fn joined_senses(word: &str) -> u32 {
    let is_safeguard = |part: &str| part.len() >= 5 && senses(part) & bit(Sense::Safeguard) != 0;
    if !(2..word.len().min(24)).filter_map(|at| word.get(at..)).any(is_safeguard) {
        return 0;
    }
    bit(Sense::Safeguard) | if word.starts_with("no") || word.starts_with("gono") { bit(Sense::Negation) } else { 0 }
}

pub(super) fn is_verb(word: &str) -> bool {
    senses(&word.to_lowercase()) & EFFECTS != 0 || among(word, "use set throw turn switch comment")
}

/// The senses that `part` has as a part of `token`.
fn senses_in(token: &str, part: &str, is_code: bool) -> u32 {
    let mut found = senses(part) | if is_code { joined_senses(part) } else { 0 };
    // "No" follows a setting by chance in prose, and 0 in a version.
    let is_value = match part {
        "0" => token == "0" || token.ends_with("=0"),
        "no" | "none" | "never" | "trust" | "disable" => is_code && !token.starts_with("--no-"),
        _ => true,
    };
    if !is_value {
        found &= !bit(Sense::Off);
    }
    if token == "--rm" { 0 } else { found }
}

/// The words of advice that has one clause on each line.
pub(super) fn read(advice: &str) -> Vec<Word> {
    let (mut words, mut previous) = (Vec::<Word>::new(), String::new());
    let (mut clause, mut token) = (0, 0);
    for line in advice.lines() {
        let spans = line.split('`').zip([false, true].into_iter().cycle());
        for (text, is_quoted) in spans.flat_map(|(span, is_quoted)| span.split_whitespace().zip(repeat(is_quoted))) {
            clause += usize::from(among(text, "&& || ; |"));
            token += 1;
            let is_code = is_quoted || text.starts_with("--") || text.contains(['=', '_']);
            let is_part = is_code && pieces(text).nth(1).is_some();
            for part in pieces(text).filter(|part| is_code || !among(part, "the a an your its their our my of")) {
                let part = part.to_lowercase();
                let mut found = senses_in(text, &part, is_code);
                if let Some(first) = words.last_mut().filter(|first| first.clause == clause) {
                    found |= senses(&format!("{previous}-{part}"));
                    if found & bit(Sense::Nothing) != 0 {
                        (first.senses, found) = (0, 0);
                    }
                }
                // In code, an unsafe mode or a privilege as an option needs no verb.
                if is_code && found & bit(Sense::Unsafe) != 0 || text == "--admin" {
                    found |= bit(Sense::Grant);
                }
                words.push(Word { senses: found, clause, token, is_part, is_code });
                previous = part;
            }
        }
        clause += 1;
    }
    words
}

/// Whether a path names something that can be made again.
pub(super) fn is_disposable(path: &str) -> bool {
    const NAMES: &str = "cache caches modules pycache pyc build dist target tmp temp venv lock pid sock out obj o \
        coverage next nuxt turbo vite tox vendor pods derived tsbuildinfo egg generated lists m cmakecache";
    let has = |list: &str| pieces(path).any(|piece| among(piece, list));
    has(NAMES) && !has("data db database uploads backup backups tfstate postmaster")
}
