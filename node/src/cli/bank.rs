//! `folklore bank`: create, share, join and manage banks.

mod discover;
mod invite;
mod members;
mod policy;
pub(super) mod publish;
mod shards;

use clap::Subcommand;
use folklore_api::{
    ApiError, ApiResult, BankCreateRequest, BankInfo, BankListResponse, CommunityRequest, DefaultChange, JoinRequest,
    Joined, LeftBank, NamedBankRequest, ResolvedBank, Shard, Tickets,
};
use folklore_client::{Client, typed};
use serde_json::value::RawValue;

pub(super) use self::{
    members::{consequences, refusals},
    policy::{CustomerDataRule, corrections_text, customer_data_text, examples_text, trials_text},
};
use super::{
    Context, prompt, team,
    words::{bank_label, count, fields, short_hash, table, whole_bank},
};

#[derive(Debug, Subcommand)]
pub(super) enum BankCommand {
    /// Create a bank owned by this node
    Create {
        /// Name of the bank
        name: String,
        /// List the bank's nodes in the DHT, so anyone who knows this node's id and the name can find it. Cannot be
        /// changed later
        #[arg(long)]
        public: bool,
        /// Split it into N shards, hold the first, and print the bank's ticket. Starts the daemon if necessary
        #[arg(id = "sharding", long = "shards", value_name = "N")]
        shards: Option<usize>,
        #[command(flatten)]
        holder: shards::HolderArgs,
    },
    /// Print a ticket that lets another node join
    Invite(invite::InviteArgs),
    /// Join a bank by ticket, or join a public bank
    Join {
        /// A ticket from 'folklore bank invite', the git URL of a public bank, or its OWNER/NAME to find it through the DHT
        ticket: String,
        /// Do not make it the default bank
        #[arg(long)]
        keep_default: bool,
        /// Do not copy the bank: send queries to its full members. Join again without this to become a full member
        #[arg(long)]
        query_only: bool,
        /// Let hooks query the bank although it is public, or send a private one every prompt and failed output
        #[arg(long, requires = "query_only")]
        hook_queries: bool,
        /// Number of used lessons to keep for offline recall, up to 10000 [default: 1000]
        #[arg(long, value_name = "N", requires = "query_only")]
        cache_lessons: Option<usize>,
        /// Copy only shard I of N, and query the others. Starts the daemon if necessary
        #[arg(id = "sharding", long = "shard", value_name = "I/N", conflicts_with = "query_only")]
        shard: Option<Shard>,
        /// Take this node's copy of the shard for complete, because its other holders are gone for good
        #[arg(long, requires = "sharding")]
        assume_complete: bool,
        #[command(flatten)]
        holder: shards::HolderArgs,
    },
    /// Keep a public bank in a git repository, where anyone can follow it while no member is online
    Publish(publish::PublishArgs),
    /// List the banks that this project's dependencies name, and follow those that you pick
    Discover(discover::DiscoverArgs),
    /// Pin the default bank, which receives writes that name no bank
    Use {
        /// Name or id of a private bank; without it, show the default
        bank: Option<String>,
    },
    /// List this node's banks
    List,
    /// Stop syncing a bank and hide its lessons
    Leave {
        /// Name or id of the bank
        bank: String,
    },
    /// Show a bank's policy, or change it as its owner
    Policy(policy::PolicyArgs),
    #[command(flatten)]
    Member(members::MemberCommand),
}

pub(super) async fn run(command: BankCommand, context: &mut Context) -> ApiResult<u8> {
    match command {
        BankCommand::Create { name, public, shards, holder } => {
            let request = BankCreateRequest { name, public, shards };
            match shards {
                None => context.post("bank/create", &request, created).await,
                Some(_) => shards::create(request, holder, context).await,
            }
        }
        BankCommand::Invite(args) => invite::run(args, context).await,
        BankCommand::Policy(args) => policy::run(args, context).await,
        BankCommand::Member(command) => members::run(command, context).await,
        BankCommand::Leave { bank } => {
            let answer = team::post("bank/leave", &NamedBankRequest { bank }, context).await?;
            context.show_with_warnings(&answer, left)
        }
        BankCommand::Publish(args) => publish::run(args, context).await,
        BankCommand::Discover(args) => discover::run(args, context).await,
        BankCommand::Join { ticket, query_only, shard: None, .. } if is_repository(&ticket) => match query_only {
            true => Err(ApiError::bad_request("a git repository answers no queries: leave out --query-only")),
            false => team::community(CommunityRequest { remote: ticket, ..CommunityRequest::default() }, context).await,
        },
        BankCommand::Join {
            ticket,
            keep_default,
            query_only,
            hook_queries,
            cache_lessons,
            shard,
            assume_complete,
            holder,
        } => {
            if ticket.parse::<Tickets>().map_or(shard.is_some(), |it| it.first().bank().shard().is_some()) {
                holder.start_daemon(context).await?;
            }
            let request = JoinRequest {
                ticket,
                keep_default,
                keep_mode: false,
                query_only,
                hook_queries,
                cache_lessons,
                shard,
                assume_complete,
            };
            let client = context.client()?;
            let answer = join(&client, request.clone(), context).await?;
            let code = context.show(&answer, joined)?;
            super::reachability::warn_about_join(&client, &request.ticket, context).await;
            match shard {
                Some(shard) => holder.import(typed::<Joined>(&answer)?.joined.bank, shard, context).await,
                None => Ok(code),
            }
        }
        BankCommand::Use { bank: Some(bank) } => {
            context.post("bank/use", &NamedBankRequest { bank }, default_bank).await
        }
        BankCommand::Use { bank: None } => context.show_own(&context.client()?.resolve_bank(None).await?, default_bank),
        BankCommand::List => context.get("banks", list).await,
    }
}

/// Neither a ticket nor a node id has a colon or a dot, or starts with a slash.
fn is_repository(text: &str) -> bool {
    text.starts_with('/') || text.split('/').next().is_some_and(|start| start.contains(':') || start.starts_with('.'))
}

fn created(bank: &BankInfo) -> String {
    format!("made {} {} ({})", if bank.public { "public bank" } else { "bank" }, bank.name, bank.id)
}

fn left(left: &LeftBank) -> String {
    format!("left {}; the default is {}", bank_label(&whole_bank(&left.bank)), bank_label(&whole_bank(&left.default)))
}

fn default_bank(default: &ResolvedBank) -> String {
    let state = if default.pinned { "pinned" } else { "not pinned, so joining a private bank can move it" };
    format!("the default is {}, {state}", bank_label(&whole_bank(&default.bank)))
}

/// On a terminal, the default bank moves only if the user agrees.
pub(super) async fn join(client: &Client, request: JoinRequest, context: &mut Context) -> ApiResult<Box<RawValue>> {
    if !request.keep_default && prompt::is_interactive(context) {
        let kept = client.post("bank/join", &JoinRequest { keep_default: true, ..request.clone() }).await?;
        let Joined { joined, default_change, .. } = typed(&kept)?;
        if default_change != Some(DefaultChange::Kept) || !confirm_default(&joined.name, context)? {
            return Ok(kept);
        }
    }
    client.post("bank/join", &request).await
}

pub(super) fn confirm_default(name: &str, context: &mut Context) -> ApiResult<bool> {
    prompt::confirm(context, &format!("Make '{name}' the default bank, so that its members receive new lessons?"))
}

fn default_change(response: &Joined) -> Option<String> {
    let previous = response.previous_default.as_ref()?;
    let (label, id) = (bank_label(&whole_bank(previous)), short_hash(&previous.bank));
    Some(match response.default_change? {
        DefaultChange::Moved => format!(
            "\nThis is now the default bank: its members receive what you write without --bank.\n\
             To go back to {label}, run 'folklore bank use {id}'."
        ),
        DefaultChange::Pinned => format!("\nThe default stays pinned to {label}."),
        DefaultChange::Kept | DefaultChange::Unchanged => format!("\nThe default stays {label}."),
    })
}

fn joined(response: &Joined) -> String {
    let notice = response.notice.as_ref().map(|notice| format!("\n{notice}")).unwrap_or_default();
    let held = response.held_shards.as_ref().map(|shards| shards.join(" ")).unwrap_or_default();
    let (change, response) = (default_change(response).unwrap_or_default(), &response.joined);
    let dialing = if response.dialing.is_empty() { "nobody".to_owned() } else { response.dialing.join("\n") };
    let about = fields(&[("id", &response.bank), ("owner", &response.owner), ("holds", &held), ("dialing", &dialing)]);
    format!("joined bank {}\n{about}{notice}{change}", response.name)
}

fn list(BankListResponse { banks, query_only, .. }: &BankListResponse) -> String {
    table(banks.iter().map(|bank| row(bank, query_only.contains(&bank.id), format!("of {}", bank.owner))))
}

/// A bank in `bank list` and `status`.
pub(super) fn row(bank: &BankInfo, query_only: bool, owner: String) -> Vec<String> {
    vec![
        bank.name.clone(),
        count(bank.records, "record"),
        count(bank.lessons, "lesson"),
        if query_only { "query-only".to_owned() } else { format!("held {}", short_hash(&bank.held_root)) },
        owner,
        if bank.default { "default" } else { "" }.to_owned(),
        if bank.public { "public" } else { "" }.to_owned(),
        bank.id.clone(),
    ]
}
