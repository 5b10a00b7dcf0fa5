//! `folklore fleet`: sets up a site's daemon, bank, model and gateway in one command.

mod model_check;
mod options;
mod report;
mod site;

use std::{
    num::{NonZeroU32, NonZeroU64},
    time::{Duration, Instant},
};

use clap::{Args, Subcommand, builder::BoolishValueParser};
use folklore_api::{
    ApiError, ApiResult, BankChange, BankCreateRequest, BankInfo, BankInviteResponse, BankRequest, BankState,
    EXAMPLES_NEED_DECLARATION, InviteRequest, JoinRequest, Joined, MemberList, NetworkHealth, PolicyUpdate, Status,
    TicketError, Tickets, TimeMs,
};
use folklore_api_handlers::limitation;
use folklore_client::{Client, typed};
use folklore_pacing::timing;

pub(super) use self::options::{SiteArgs, api_at, apis, checked_key_file, checked_url, model_name};
use self::report::Report;
use super::{
    Context,
    bank::{self, CustomerDataRule},
    gateway, prompt,
    up::home_config,
    words::count,
};

const DEFAULT_NAME: &str = "fleet";
/// Each `fleet init` issues a ticket, so those that nobody needed must not stay valid.
const TICKET_DAYS: u64 = 7;
/// A new fleet's quota. Three quarters of it hold a year of 10,000 runs a day, each with the most examples, 32.
const AUTHOR_QUOTA: u32 = 200_000_000;
/// How long `fleet join` waits for the first sync.
const SYNC_WAIT: Duration = Duration::from_secs(10);
/// A member locks every newcomer out until it has checked the invitation, and sends no verdict.
const LASTING_REFUSAL: Duration = Duration::from_secs(8);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Subcommand)]
pub(super) enum FleetCommand {
    /// Start a fleet at this site, and print a ticket for another site
    ///
    /// Makes a closed bank the default, saves the options in folklore.toml and starts the daemon. 'folklore gateway'
    /// then needs no options. On a terminal, it asks for what the options leave out. Run it again for another ticket.
    Init(InitArgs),
    /// Join a fleet at this site
    ///
    /// Makes its bank the default, saves the options in folklore.toml and starts the daemon. 'folklore gateway' then
    /// needs no options.
    Join {
        /// The ticket that 'folklore fleet init' printed
        ticket: String,
        #[command(flatten)]
        site: SiteArgs,
    },
    /// Change this site's upstream, model, address or control group, check its model, and show its set-up
    Set(SiteArgs),
}

#[derive(Debug, Default, Args)]
pub(super) struct InitArgs {
    #[command(flatten)]
    site: SiteArgs,
    /// Run A/B tests: leave lessons that models wrote out of some graded runs, to find out which of them work [default:
    /// off]
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    trials: Option<bool>,
    /// Whether the fleet's runs may hold customers' data. Secrets are always removed from lessons. 'identifiers' also
    /// removes what identifies a customer, and 'yes' every uncommon word that came from a customer [default:
    /// identifiers, for a new bank]
    #[arg(long, value_name = "yes|identifiers|no", value_parser = CustomerDataRule::parse)]
    customer_data: Option<CustomerDataRule>,
    /// Keep the tasks and right answers of graded runs, and add the most similar ones to prompts. Needs --customer-data
    /// no [default: off]
    #[arg(long, value_name = "on|off", value_parser = BoolishValueParser::new(), hide_possible_values = true)]
    examples: Option<bool>,
    /// Name of the fleet's bank [default: this site's fleet, or else 'fleet']
    #[arg(long)]
    name: Option<String>,
}

impl InitArgs {
    /// Asks for what the command line leaves out.
    fn ask(&mut self, context: &mut Context) -> ApiResult<()> {
        self.site.ask_for_models(context)?;
        self.site.ask_for_address(context)?;
        let trials = "Turn A/B tests on? Some graded runs then go without a lesson, to find the lessons that do harm.";
        if self.trials.is_none() && prompt::confirm(context, trials)? {
            self.trials = Some(true);
        }
        let no_data = "Customers' names, ids and contact details are removed from lessons, but other words stay, even \
            a diagnosis. Are your runs free of customers' data? If so, only secrets are removed.";
        if self.customer_data.is_none() && prompt::confirm(context, no_data)? {
            self.customer_data = Some(CustomerDataRule::SecretsOnly);
        }
        Ok(())
    }
}

pub(super) async fn run(command: FleetCommand, context: &mut Context) -> ApiResult<u8> {
    match command {
        FleetCommand::Init(args) => init(args, context).await,
        FleetCommand::Join { ticket, site } => {
            let (report, head) = join_bank(&ticket, site, context).await?;
            context.show_own(&report, |report| report.after_join(&head))
        }
        FleetCommand::Set(mut site) => {
            site::apply(&mut site, false, context).await?;
            let report = Report::of_site(context).await?;
            context.show_own(&report, Report::rows)
        }
    }
}

/// Joins with the ticket. Without one, starts a fleet unless the site is in one. Prints nothing on stdout.
pub(super) async fn set_up(mut site: SiteArgs, ticket: Option<&str>, context: &mut Context) -> ApiResult<()> {
    if let Some(ticket) = ticket {
        let (_, head) = join_bank(ticket, site, context).await?;
        context.out.note(&head);
    } else if is_member(context)? {
        site::apply(&mut site, false, context).await?;
    } else {
        let bank = prepare_bank(InitArgs { site, ..InitArgs::default() }, context).await?;
        site::use_bank(&bank, context).await?;
        context.out.note("Started a fleet. 'folklore fleet init' prints a ticket for another site.");
    }
    Ok(())
}

fn is_member(context: &Context) -> ApiResult<bool> {
    Ok(home_config(&context.data()?)?.gateway.bank.is_some())
}

/// Applies the options, and returns the id of the fleet's bank, which is created if need be.
async fn prepare_bank(mut args: InitArgs, context: &mut Context) -> ApiResult<String> {
    let settings = home_config(&context.data()?)?.gateway;
    args.site.fix_gateway_port(&settings);
    let is_new = settings.bank.is_none();
    if is_new {
        args.ask(context)?;
        if args.examples == Some(true) && args.customer_data != Some(CustomerDataRule::SecretsOnly) {
            return Err(ApiError::bad_request(EXAMPLES_NEED_DECLARATION));
        }
    }
    site::apply(&mut args.site, is_new, context).await?;
    let client = context.client()?;
    let configured = if args.name.is_none() { gateway::configured_bank(context).await? } else { None };
    let mut is_new_bank = false;
    let bank = match configured {
        Some(resolved) => resolved.bank.bank,
        None => {
            let existing = typed::<Status>(&client.get("status").await?)?.banks;
            let bank = create_bank(&client, args.name.as_deref().unwrap_or(DEFAULT_NAME)).await?;
            // An existing bank keeps the rule that its owner and its members rely on.
            if existing.iter().all(|known| known.id != bank) {
                args.customer_data.get_or_insert(CustomerDataRule::Identifiers);
                is_new_bank = true;
            }
            bank
        }
    };
    close(&client, &bank, &args, is_new_bank, context).await?;
    Ok(bank)
}

async fn init(args: InitArgs, context: &mut Context) -> ApiResult<u8> {
    let is_new = !is_member(context)?;
    let bank = prepare_bank(args, context).await?;
    let request = InviteRequest {
        bank: Some(bank.clone()),
        max_uses: Some(NonZeroU32::MIN),
        expires_in_seconds: NonZeroU64::new(TICKET_DAYS * 24 * 3600),
        ..InviteRequest::default()
    };
    let invited: BankInviteResponse = typed(&context.client()?.post("bank/invite", &request).await?)?;
    site::use_bank(&bank, context).await?;
    let report = Report::of_site(context).await?.with_ticket(invited.ticket.clone());
    if !context.out.is_json() {
        let head = if is_new { "Started a fleet." } else { "The fleet is set up." };
        context.out.note(&report.after_init(head));
    }
    for warning in invited.warnings {
        context.out.note(&format!("folklore: warning: {warning}"));
    }
    // Nothing but the ticket on stdout, so that it can go straight into a variable.
    context.show_own(&report, |_| invited.ticket)
}

/// Returns the id of this node's bank of that name, which may exist already.
async fn create_bank(client: &Client, name: &str) -> ApiResult<String> {
    let request = BankCreateRequest { name: name.to_owned(), public: false, shards: None };
    Ok(typed::<BankInfo>(&client.post("bank/create", &request).await?)?.id)
}

/// Admits only invited nodes from now on, and applies the owner's choices.
async fn close(
    client: &Client,
    bank: &str,
    args: &InitArgs,
    is_new_bank: bool,
    context: &mut Context,
) -> ApiResult<()> {
    let had_members = client.resolve_bank(Some(bank.to_owned())).await?.shared;
    let update = PolicyUpdate {
        bank: Some(bank.to_owned()),
        closed: Some(true),
        trials: args.trials,
        examples: args.examples,
        pool_cases: args.site.pool_cases,
        author_quota: is_new_bank.then_some(AUTHOR_QUOTA),
        verdicts: is_new_bank.then_some(true),
        ..CustomerDataRule::update(args.customer_data)
    };
    let change: BankChange = typed(&client.post("bank/policy/set", &update).await?)?;
    if had_members && change.tickets_closed {
        context.out.note(bank::consequences(&change).trim_start());
    }
    Ok(())
}

/// Returns the site's set-up, and a sentence on how far the first sync got.
async fn join_bank(ticket: &str, mut site: SiteArgs, context: &mut Context) -> ApiResult<(Report, String)> {
    // Terminals and mail programs wrap long lines.
    let ticket: String = ticket.split_whitespace().collect();
    let tickets: Tickets = ticket.parse().map_err(|error: TicketError| ApiError::bad_request(error.to_string()))?;
    if tickets.first().bank().is_public() {
        return Err(ApiError::bad_request("a public bank cannot be a fleet's: follow it with 'folklore bank join'"));
    }
    let settings = home_config(&context.data()?)?.gateway;
    site.fix_gateway_port(&settings);
    if settings.bank.is_none() {
        if tickets.is_expired(TimeMs::now().0) {
            return Err(refused("the ticket has expired"));
        }
        site.ask_for_models(context)?;
    }
    site::apply(&mut site, settings.bank.is_none(), context).await?;
    let client = context.client()?;
    // The default moves only once no member has refused the ticket.
    let request = JoinRequest { ticket, keep_default: true, keep_mode: true, ..JoinRequest::default() };
    let bank = typed::<Joined>(&client.post("bank/join", &request).await?)?.joined.bank;
    let state = await_all_shards(&client, &tickets, context).await?;
    site::use_bank(&bank, context).await?;
    let mut report = Report::of_site(context).await?;
    let head = match state {
        BankState::InSync => format!("Joined the fleet, which has {}.", count(report.lessons, "lesson")),
        BankState::QueryOnly => "Joined the fleet as a query-only member.".to_owned(),
        BankState::Syncing | BankState::Behind => "Joined the fleet. Its lessons are still arriving.".to_owned(),
        BankState::Alone | BankState::CutOff | BankState::Refused => {
            report.forget_policy();
            context.out.note(&unreached(&tickets));
            "Joined the fleet, but no other site has answered. Lessons stay here until one does.".to_owned()
        }
    };
    Ok((report, head))
}

/// Returns the state of the least advanced shard that has a holder, and warns of those that have none.
async fn await_all_shards(client: &Client, tickets: &Tickets, context: &mut Context) -> ApiResult<BankState> {
    let deadline = Instant::now() + timing::wait(SYNC_WAIT);
    let mut reached = Vec::new();
    let mut silent = Vec::new();
    let shards: Vec<_> = tickets.in_joining_order().map(|ticket| ticket.bank()).collect();
    for shard in shards {
        match await_first_sync(client, &shard.id.to_string(), deadline).await? {
            BankState::Alone | BankState::CutOff | BankState::Refused => silent.push(shard.name),
            state => reached.push(state),
        }
    }
    if !reached.is_empty() && !silent.is_empty() {
        let shards = silent.join(", ");
        context
            .out
            .note(&format!("folklore: warning: no other holder of {shards} has answered, so lessons may be missing"));
    }
    let least_advanced_first = [BankState::Behind, BankState::Syncing, BankState::QueryOnly, BankState::InSync];
    Ok(least_advanced_first.into_iter().find(|state| reached.contains(state)).unwrap_or(BankState::Alone))
}

/// Returns the bank's state once it is in sync, or at the deadline. Fails if the members refuse this node.
async fn await_first_sync(client: &Client, bank: &str, deadline: Instant) -> ApiResult<BankState> {
    let mut refused_since = None;
    loop {
        let health: NetworkHealth = typed(&client.get("health").await?)?;
        let state = health.banks.iter().find(|it| it.id == bank).map_or(BankState::Alone, |it| it.state);
        let members = client.post("bank/members", &BankRequest { bank: Some(bank.to_owned()) }).await?;
        match typed::<MemberList>(&members)?.refusal {
            Some(refusal) => {
                if refused_since.get_or_insert_with(Instant::now).elapsed() >= LASTING_REFUSAL {
                    return Err(refused(&refusal));
                }
            }
            None if matches!(state, BankState::InSync | BankState::QueryOnly) || Instant::now() >= deadline => {
                return Ok(state);
            }
            None => refused_since = None,
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn refused(reason: &str) -> ApiError {
    ApiError::refused(format!("not joined: {reason}. 'folklore fleet init' at the first site prints a new ticket"))
}

fn unreached(tickets: &Tickets) -> String {
    let cause = match limitation(tickets.first().addresses().iter().map(ToString::to_string)) {
        Some(limitation) => format!(
            "the ticket holds {limitation}. If the first site is elsewhere, run 'folklore fleet init --address \
             HOST:PORT' there, and join with its new ticket"
        ),
        None => "check that the first site's daemon runs, and that its port is open".to_owned(),
    };
    format!("folklore: warning: {cause}. This site keeps dialling, and 'folklore peers' shows each error.")
}
