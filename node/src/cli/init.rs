//! `folklore init`: create a home. Needs no daemon.

use std::path::Path;

use clap::Args;
use folklore_api::{ApiError, ApiResult, DefaultChange, JoinRequest, Joined, Ticket, TicketError, Tickets, TimeMs};
use folklore_client::{Client, typed};
use folklore_config::{DEFAULT_BANK, Home, HomeError};
use folklore_protocol::Denial;
use serde::Serialize;

use super::{Context, bank, prompt, reachability, words::fields};

#[derive(Debug, Args)]
pub(super) struct InitArgs {
    /// Join the bank of this ticket when the daemon runs
    #[arg(long, value_name = "TICKET")]
    join: Option<String>,
    /// Name of the bank that the new node owns
    #[arg(long, value_name = "NAME", default_value = DEFAULT_BANK)]
    name: String,
}

/// The output of `init`.
#[derive(Serialize)]
struct Made {
    node: String,
    data: String,
    /// Whether the home was just created.
    new: bool,
    bank: Named,
    /// The bank of the ticket.
    joins: Option<Named>,
    /// Whether that bank becomes the default.
    default_moved: bool,
}

#[derive(Serialize)]
struct Named {
    id: String,
    name: String,
}

pub(super) async fn run(args: InitArgs, context: &mut Context) -> ApiResult<u8> {
    let dir = context.data()?;
    // Parse the ticket first, so that an invalid one leaves no partial home.
    let parse = |text: &String| text.parse().map_err(|error: TicketError| ApiError::bad_request(error.to_string()));
    let tickets: Option<Tickets> = args.join.as_ref().map(parse).transpose()?;
    let ticket = tickets.as_ref().map(Tickets::first);
    if ticket.is_some_and(|ticket| ticket.is_expired(TimeMs::now().0) && !is_saved(&dir, ticket)) {
        return Err(ApiError::refused(Denial::InvitationExpired.to_string()));
    }
    let (home, new) = Home::create_for_user(&dir, &args.name)?;
    let own = home.bank()?;
    let default_moved = match &tickets {
        Some(tickets) => join(&home, tickets, context).await?,
        None => false,
    };
    let joins = ticket.map(|t| Named { id: t.bank().id.to_string(), name: t.name().to_owned() });
    let data = std::path::absolute(&dir).unwrap_or(dir).display().to_string();
    let made = Made {
        node: home.node()?.to_string(),
        data,
        new,
        bank: Named { id: own.id.to_string(), name: own.name },
        joins,
        default_moved,
    };
    let code = context.show_own(&made, text)?;
    ticket.iter().for_each(|ticket| reachability::warn_about_ticket(ticket, context));
    Ok(code)
}

/// Start-up scripts repeat `init --join` long after the invitation was redeemed.
fn is_saved(dir: &Path, ticket: &Ticket) -> bool {
    let saved = Home::open(dir).and_then(|home| home.tickets()).unwrap_or_default();
    saved.iter().any(|saved| saved.credential() == ticket.credential())
}

/// Passes the ticket to the running daemon, or saves it for the next start. Returns whether the default bank moves.
async fn join(home: &Home, tickets: &Tickets, context: &mut Context) -> ApiResult<bool> {
    let lock = match home.lock() {
        Err(HomeError::Served { .. }) => {
            let request = JoinRequest { ticket: tickets.to_string(), keep_mode: true, ..JoinRequest::default() };
            let joined: Joined = typed(&bank::join(&Client::find(home.dir())?, request, context).await?)?;
            return Ok(joined.default_change == Some(DefaultChange::Moved));
        }
        lock => lock?,
    };
    let bank = tickets.first().bank();
    let is_new = bank.owner != home.node()? && home.tickets()?.iter().all(|known| known.bank() != bank);
    let moves = is_new && !bank.is_public() && home.pinned_bank()?.is_none();
    if moves && home.was_served()? && prompt::is_interactive(context) && !bank::confirm_default(&bank.name, context)? {
        return Err(ApiError::refused("not joined: start the daemon and run 'folklore bank join --keep-default'"));
    }
    tickets.in_joining_order().try_for_each(|ticket| home.keep_ticket(&lock, ticket))?;
    Ok(moves)
}

fn text(made: &Made) -> String {
    let what = if made.new { "made a data directory in" } else { "there is a data directory already in" };
    let named = |bank: &Named| format!("{} ({})", bank.name, bank.id);
    let rows = fields(&[
        ("node", &made.node),
        ("bank", &named(&made.bank)),
        ("joins", &made.joins.as_ref().map(named).unwrap_or_default()),
        ("default", if made.default_moved { "the joined bank: its members receive new lessons" } else { "" }),
    ]);
    let next = if made.new { format!("\nnext: folklore up --data {}", made.data) } else { String::new() };
    format!("{what} {}\n{rows}{next}", made.data)
}
