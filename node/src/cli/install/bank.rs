//! Chooses the bank that hooks and the MCP server write to, and with it who sees their lessons.

use std::fmt;

use folklore_api::{ApiError, ApiResult, BankListResponse, ErrorCode, LOCAL_BANK, MIN_ID_PREFIX, ShardedBank, Ticket};
use folklore_banks::whole_bank;
use folklore_client::typed;
use folklore_config::{Home, HomeError};
use folklore_hooks::installed_hooks;
use serde::Serialize;

use super::{InstallArgs, Target};
use crate::cli::{Context, background, installed, prompt::ask, words::short_node};

/// A private bank's full id grants access to it, and settings files get published, so they hold only a prefix.
const ID_PREFIX_CHARS: usize = 16;

#[derive(Clone, Serialize)]
struct Bank {
    id: String,
    name: String,
    owner: String,
    #[serde(skip)]
    public: bool,
    #[serde(skip)]
    shard_of: Option<ShardedBank>,
}

impl Bank {
    /// The name of the whole bank, if this is its first shard, which stands for all.
    fn whole_name(&self) -> Option<&str> {
        let whole = self.shard_of.as_ref()?;
        (whole.shards.first() == Some(&self.id)).then_some(whole.name.as_str())
    }

    fn id_prefix(&self) -> &str {
        self.id.get(..ID_PREFIX_CHARS).unwrap_or(&self.id)
    }
}

impl fmt::Display for Bank {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "'{}' (id {}, owner {})", self.name, self.id_prefix(), short_node(&self.owner))
    }
}

/// The chosen bank, if any, and the private banks that could be chosen.
#[derive(Serialize)]
pub(super) struct Sharing {
    bank: Option<Bank>,
    available_banks: Vec<Bank>,
    /// The remote daemon that holds the banks, if any.
    url: Option<String>,
}

impl Sharing {
    pub(super) fn is_remote(&self) -> bool {
        self.url.is_some()
    }

    pub(super) fn bank_id(&self) -> Option<&str> {
        self.bank.as_ref().map(Bank::id_prefix)
    }
}

impl fmt::Display for Sharing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(bank) = &self.bank {
            let transcripts =
                self.url.as_ref().map_or("stay on this machine".into(), |url| format!("are sent to {url}"));
            return write!(
                f,
                "Every member of the bank {bank} will see the lessons.\n\
                 Lessons quote commands, errors, edits and your corrections. Transcripts {transcripts}.\n\
                 Members also see any run that the agent logs with the MCP run tools.{}",
                if self.url.is_some() { "" } else { "\nTo stop sharing, install again with --bank hooks-local." }
            );
        }
        write!(f, "Only you will see the lessons: they stay on this machine.")?;
        if !self.available_banks.is_empty() {
            write!(f, " To share them, install again with --bank and one of:")?;
        }
        self.available_banks.iter().try_for_each(|bank| write!(f, "\n  {bank}"))
    }
}

pub(super) async fn choose(args: &InstallArgs, context: &mut Context) -> ApiResult<Sharing> {
    let mut banks = known_banks(context).await?;
    let previous = previous_bank(args).filter(|_| args.bank.is_none());
    // Only the daemon knows the banks that were created after the home.
    if previous.as_ref().is_some_and(|name| resolve(&banks, name).is_err())
        && !banks.is_empty()
        && context.remote()?.is_none()
    {
        background::ensure_running(&context.data()?, &[]).await?;
        banks = known_banks(context).await?;
    }
    let kept = previous.as_ref().and_then(|name| resolve(&banks, name).ok());
    if let (Some(name), None) = (&previous, &kept) {
        context
            .out
            .note(&format!("folklore: warning: the hooks no longer share with bank {name}, which this node lacks"));
    }
    banks.retain(|bank| bank.name != LOCAL_BANK);
    let is_offered = |bank: &&Bank| !bank.public && (bank.shard_of.is_none() || bank.whole_name().is_some());
    let available_banks: Vec<_> = banks.iter().filter(is_offered).cloned().collect();
    let url = context.remote()?.map(|remote| remote.to_string());
    let bank = match args.bank.as_deref() {
        None if kept.is_some() => kept,
        name if url.is_some() => Some(choose_remote(&available_banks, name)?),
        Some(LOCAL_BANK) => None,
        Some(name) => Some(resolve(&banks, name)?),
        None if args.target.dry_run || available_banks.is_empty() => None,
        None => pick(&available_banks, context)?,
    };
    if !args.target.dry_run {
        installed::clear_stop(&context.data()?);
    }
    Ok(Sharing { bank, available_banks, url })
}

/// The bank of the hooks that this installation replaces, if they share their lessons.
fn previous_bank(args: &InstallArgs) -> Option<String> {
    let Target { client, project, .. } = args.target;
    let mut hooks = installed_hooks(client).into_iter().filter(|hook| installed::is_users(client, hook) != project);
    hooks.find_map(|hook| hook.option("--bank").filter(|bank| *bank != LOCAL_BANK).map(str::to_owned))
}

/// No bank of a shared daemon is the user's alone, so there is no default unless the token reaches only one.
fn choose_remote(banks: &[Bank], name: Option<&str>) -> ApiResult<Bank> {
    let listed = banks.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let remedy = |code| ApiError::new(code, format!("give --bank with the name or id of one of: {listed}"));
    match (name, banks) {
        (_, []) => Err(ApiError::refused("the token reaches no private bank, and hooks need one")),
        (Some(name), _) => resolve(banks, name).map_err(|error| remedy(error.code)),
        (None, [only]) => Ok(only.clone()),
        (None, _) => Err(remedy(ErrorCode::BadRequest)),
    }
}

async fn daemon_banks(context: &Context) -> ApiResult<Vec<Bank>> {
    let BankListResponse { banks, sharded, .. } = typed(&context.client()?.get("banks").await?)?;
    let banks = banks.into_iter().map(|bank| {
        let shard_of = sharded.iter().find(|whole| whole.shards.contains(&bank.id)).cloned();
        Bank { id: bank.id, name: bank.name, owner: bank.owner, public: bank.public, shard_of }
    });
    Ok(banks.collect())
}

/// The daemon's banks. Without a daemon, the home's own bank and those it has joined.
async fn known_banks(context: &Context) -> ApiResult<Vec<Bank>> {
    if context.remote()?.is_some() {
        return daemon_banks(context).await;
    }
    let home = match Home::open(&context.data()?) {
        Err(HomeError::NotMade(_)) => return Ok(Vec::new()),
        other => other?,
    };
    match daemon_banks(context).await {
        Err(error) if error.code == ErrorCode::Unavailable => {
            let (own, tickets) = (home.bank()?, home.tickets()?);
            let banks = tickets.iter().map(Ticket::bank).filter(|joined| joined.id != own.id).chain([own.clone()]);
            let known: Vec<_> = banks.collect();
            let banks = known.iter().map(|bank| Bank {
                id: bank.id.to_string(),
                name: bank.name.clone(),
                owner: bank.owner.to_string(),
                public: bank.is_public(),
                shard_of: whole_bank(&known, bank),
            });
            Ok(banks.collect())
        }
        other => other,
    }
}

fn resolve(banks: &[Bank], name: &str) -> ApiResult<Bank> {
    // A remote daemon may list shortened ids.
    let is_id = |id: &str| name.len() >= MIN_ID_PREFIX && (id.starts_with(name) || name.starts_with(id));
    let matches = |bank: &&Bank| bank.name == name || is_id(&bank.id) || bank.whole_name() == Some(name);
    match banks.iter().filter(matches).collect::<Vec<_>>().as_slice() {
        [] => Err(ApiError::not_found(format!(
            "no known bank matches '{name}': start the daemon with 'folklore up --detach' and see 'folklore bank list'"
        ))),
        [bank] if bank.public => Err(ApiError::refused(format!("'{name}' is public: hooks need a private bank"))),
        [bank] => Ok((*bank).clone()),
        several => {
            let listed = several.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            Err(ApiError::bad_request(format!("several banks match '{name}', so give an id: {listed}")))
        }
    }
}

fn pick(banks: &[Bank], context: &mut Context) -> ApiResult<Option<Bank>> {
    let mut menu = vec!["Who should see the lessons that your agent learns?\n  0  only you".to_owned()];
    menu.extend(banks.iter().zip(1..).map(|(bank, number)| format!("  {number}  every member of {bank}")));
    loop {
        let reply = ask(context, &format!("{}\nEnter a number [0]:", menu.join("\n")))?;
        if reply.is_empty() || reply == "0" {
            return Ok(None);
        }
        if let Some(bank) = reply.parse::<usize>().ok().and_then(|number| banks.get(number.checked_sub(1)?)) {
            return Ok(Some(bank.clone()));
        }
    }
}
