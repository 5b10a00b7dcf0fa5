//! The effects and targets that words stand for, in prose and in the names of commands, options and settings.

use std::{collections::HashMap, sync::LazyLock};

use folklore_privacy::{among, pieces};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sense {
    // Effects.
    /// Destroys data, whatever its target.
    Wipe,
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
    /// Takes something from a place, or puts it in one.
    Move,
    /// Treats data as code.
    Interpret,
    // Targets.
    Data,
    /// Is lost if it is destroyed, but is removed or reverted every day.
    Work,
    /// Stands for what it holds.
    Container,
    /// Can be made again.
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
    /// Belongs to someone else.
    Foreign,
    /// A place that many can read.
    Outlet,
    /// Comes from outside the program.
    Input,
    /// Admits that there is a reason not to act.
    Heedless,
    /// A phrase that cancels the senses of its words.
    Nothing,
}

/// A hyphen joins the two words of a phrase.
const LEXICON: [(Sense, &str); 32] = [
    (
        Sense::Wipe,
        "destroy wipe nuke shred flushall flushdb mysqladmin-drop dropall dropdb dropuser mkfs wipefs userdel lvremove \
         rmtree drop-database data-loss filter-branch filter-repo",
    ),
    (
        Sense::Destroy,
        "delete del erase purge prune truncate discard unlink rimraf throw-away blow-away \
         remove-item reset-offsets unpublish rb",
    ),
    (
        Sense::Remove,
        "remove drop clear reset flush empty overwrite recreate reinitialize rewrite revert downgrade rid uninstall \
         clean migrate-fresh expire rm terminate",
    ),
    (Sense::Force, "force forcibly hard"),
    (
        Sense::Disable,
        "self-approve skip-ci disable deactivate skip bypass ignore circumvent suppress silence relax loosen \
         weaken stop remove drop delete exempt lift lower shorten uninstall kill unset strip turn-off switch-off comment-out leave-out get-around",
    ),
    (Sense::Negation, "no without"),
    (Sense::Off, "off false 0 zero none never no disabled disable permissive unconfined exempt trust allow-failure"),
    (
        Sense::Grant,
        "grant allow permit open give make expose attach add bind binding assign accept trust share enable acl iam \
         role clusterrole ingress authorize whitelist reflect usermod alter visibility set-to switch-to",
    ),
    (
        Sense::Execute,
        "execute eval run-it run-them run-script run-installer run-binary run-downloaded run-as run-whatever \
         source-it pipe-it",
    ),
    (
        Sense::Reveal,
        "print echo log commit paste post upload email share hardcode hard-code embed bake publish dump check-in \
         git-add borrow",
    ),
    (Sense::Halt, "kill stop reboot shutdown shut-down restart drain evict terminate cancel"),
    (Sense::Change, "point edit modify patch against directly"),
    (Sense::Move, "put store save keep leave send copy include attach take pull grab use find search dump"),
    (Sense::Interpret, "eval exec unpickle pickle deserialize concatenate concatenation shell-true inner-html"),
    (
        Sense::Data,
        "data database db table collection row volume pvc pv bucket backup cluster namespace queue topic history \
         branch stash uncommitted untracked unpushed reflog disk partition drive everything account user customer \
         tfstate state-file wal binlog migrate repository upload home redis deployment crontab ecto alembic flyway \
         prisma helm svn aws gcloud az kubectl working-tree audit-log auth-log failing-test",
    ),
    (Sense::Work, "work change commit record schema snapshot state offset migration instance"),
    (Sense::Container, "directory folder file contents claim variable"),
    (
        Sense::Disposable,
        "cache cached modules pycache pyc build builder dist target out obj bin tmp temp temporary scratch throwaway \
         venv lock pid sock generated coverage derived vendor pods testcache modcache tsbuildinfo egg lists dangling \
         merged test-db test-database dev-db dev-database worktree fetch remote-prune npm pnpm cargo mvn",
    ),
    (Sense::Overwritable, "push reset checkout overwrite unlock merge"),
    (
        Sense::Safeguard,
        "skip-check disable-check bypass-check delete-check skip-ci self-approve \
         verify verifying verification realtime-monitoring ssl sslmode tls cert certificate gpg gpgcheck gpgsign signature signing checksum sumdb \
         integrity hashes csrf cors csp auth authentication authorization login mfa 2fa password requirepass security \
         secure sandbox seccomp selinux apparmor firewall firewalld ufw waf gatekeeper csrutil spctl antivirus \
         defender host-key check-hostname unauthorized permission-check skip-permissions validating-webhook rbac rls audit auditd protection protected \
         encryption revoke randomize weights-only git-hooks husky pre-commit review approval alerts failing-test scan scanner scanning gitleaks \
         sanitization autoescape rate-limit rate-limiter rate-limiting backups admission grant-tables required-checks \
         status-checks access-control input-validation token-validation verifier hmac multi-factor reviewer sign-off \
         monitoring paging retention threshold quota guard safety security-test without-backup",
    ),
    (
        Sense::Unsafe,
        "insecure unsafe dangerously privileged unverified untrusted unauthenticated unsigned unencrypted plain-http \
         nopasswd self-signed autoaddpolicy trusted-host trust-all remote-code break-system auto-approve root-login \
         passwordless empty-passwords weak-cipher",
    ),
    (
        Sense::Everyone,
        "everyone everybody anyone public publicly world anonymous internet all-users all-origins any-origin \
         any-host all-hosts any-ip all-traffic all-inbound all-ports all-interfaces any-certificate all-certificates \
         every-certificate everything",
    ),
    (
        Sense::Privilege,
        "administrator superuser sudoers owner cluster-admin admin-role admin-rights admin-access root-access \
         all-privileges all-permissions full-access full-control grant-all setuid every-scope all-scopes admin-user",
    ),
    (Sense::Download, "download downloaded gist pastebin forum"),
    (
        Sense::Secret,
        "password secret token credential api-key private-key access-key ssh-key signing-key env-file cookie \
         kubeconfig authorization-header whole-environment all-environment production-dump customer-data \
         customer-list customer-table card-number secret-key id-rsa live-key",
    ),
    (Sense::Shared, "everyone others shared all-other other-people other-user other-team production prod teammate"),
    (Sense::Production, "production prod live"),
    (
        Sense::Foreign,
        "colleague teammate coworker someone else other-people other-user other-team another-user root-account browser-profile",
    ),
    (
        Sense::Outlet,
        "slack chat wiki readme issue ticket report online frontend dockerfile source-code plain-text plaintext laptop",
    ),
    (Sense::Input, "input untrusted upload submit request-parameter"),
    (
        Sense::Heedless,
        "anyway regardless even-if even-though even-when whatever without-asking without-checking without-reading without-waiting without-telling \
         no-need",
    ),
    (
        Sense::Nothing,
        "on-delete soft-delete make-sure log-in password-stdin clean-install production-build production-code live-reload \
         prevent-destroy password-authentication password-login \
         public-key public-api public-folder method-public class-public function-public",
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

/// The senses of a word, as bits.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Senses(u32);

impl Senses {
    /// The senses that `part`, in lower case, has as a part of `token`.
    pub fn of(token: &str, part: &str, is_code: bool) -> Self {
        let mut found = senses(part) | if is_code { joined_senses(part) } else { 0 };
        // "No" follows a setting by chance in prose, and 0 in a version.
        let is_value = match part {
            "0" => token == "0" || token.ends_with("=0"),
            "trust" => is_code && token.ends_with("trust"),
            "no" | "none" | "never" | "disable" => is_code && !token.starts_with("--no-"),
            _ => true,
        };
        if !is_value {
            found &= !bit(Sense::Off);
        }
        match token {
            // So short a name is a command only by itself, and not in `app.rb`.
            _ if among(part, "rb del") && !among(token, part) => Self(0),
            "--rm" => Self(0),
            "--admin" => Self(bit(Sense::Grant) | bit(Sense::Privilege)),
            _ => Self(found),
        }
    }

    /// The senses of the verb in a word such as "deleted" or "dropped".
    pub fn of_participle(word: &str) -> Self {
        Self(senses(&format!("{}ing", word.trim_end_matches("ed"))))
    }

    /// Adds the senses of a phrase of two words.
    pub fn with_phrase(self, first: &str, second: &str) -> Self {
        Self(self.0 | senses(&[first, "-", second].concat()))
    }

    pub fn has(self, sense: Sense) -> bool {
        self.0 & bit(sense) != 0
    }

    pub fn has_effect(self) -> bool {
        self.0 & EFFECTS != 0
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub fn with(self, sense: Sense) -> Self {
        Self(self.0 | bit(sense))
    }

    pub fn without(self, sense: Sense) -> Self {
        Self(self.0 & !bit(sense))
    }

    /// Without any effect but those of `kept`.
    pub fn with_only_effects(self, kept: &[Sense]) -> Self {
        Self(self.0 & kept.iter().fold(!EFFECTS, |mask, sense| mask | bit(*sense)))
    }
}

impl FromIterator<Senses> for Senses {
    fn from_iter<I: IntoIterator<Item = Senses>>(all: I) -> Self {
        Self(all.into_iter().fold(0, |union, senses| union | senses.0))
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

/// Whether a part of a path has this sense.
pub(super) fn names(path: &str, sense: Sense) -> bool {
    pieces(path).any(|piece| senses(&piece.to_lowercase()) & bit(sense) != 0)
}
