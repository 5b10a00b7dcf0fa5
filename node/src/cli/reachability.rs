//! Warnings on stderr about tickets and banks that may not reach another machine, and about a daemon that has begun to
//! listen beyond loopback.

use folklore_api::{ApiResult, BankHealth, BankState, NetworkHealth, PeersResponse, Ticket, Tickets};
use folklore_api_handlers::{REMEDY, limitation};
use folklore_client::{Client, typed};
use folklore_config::Home;
use folklore_formats::brief;
use folklore_protocol::AuthorId;

use super::Context;

fn warn(context: &mut Context, warning: &str) {
    context.out.note(&format!("folklore: warning: {warning}"));
}

/// Shows the local daemon's warning that it has begun to listen beyond loopback, if it has one.
pub(super) fn warn_of_listening(context: &mut Context) -> ApiResult<()> {
    if context.remote()?.is_none()
        && let Some(warning) = Home::at(&context.data()?).listening_warning()
    {
        warn(context, &warning);
    }
    Ok(())
}

/// For the inviter and the invited alike.
pub(super) fn warn_about_ticket(ticket: &Ticket, context: &mut Context) {
    if let Some(limitation) = limitation(ticket.addresses().iter().map(ToString::to_string)) {
        warn(
            context,
            &format!(
                "the ticket holds {limitation}. From elsewhere, nothing will sync.\n{REMEDY}, and invite from there."
            ),
        );
    }
}

/// `target` is the argument of a successful `bank join`.
pub(super) async fn warn_about_join(client: &Client, target: &str, context: &mut Context) {
    if let Ok(tickets) = target.parse::<Tickets>() {
        return warn_about_ticket(tickets.first(), context);
    }
    let is_public_name = target.split_once('/').is_some_and(|(owner, _)| owner.parse::<AuthorId>().is_ok());
    if is_public_name
        && let Ok(known) = client.get("peers").await.and_then(|answer| typed::<PeersResponse>(&answer))
        && !known.peers.iter().any(|peer| peer.connected)
    {
        let warning = "no peer is connected that could find this bank, so nothing will sync yet. Join it with a \
            ticket or its git URL, or restart with 'folklore up --detach --peer HOST:PORT' of a node that has it.";
        warn(context, warning);
    }
}

/// Warns if the bank whose id starts with `id` is cut off. Without a daemon, judges its saved ticket.
pub(super) async fn warn_about_bank(id: &str, context: &mut Context) {
    if !warn_about_health(|bank| bank.state == BankState::CutOff && bank.id.starts_with(id), context).await
        && let Ok(tickets) = context.data().and_then(|dir| Ok(Home::open(&dir)?.tickets()?))
        && let Some(ticket) = tickets.iter().rfind(|ticket| ticket.bank().id.to_string().starts_with(id))
    {
        warn_about_ticket(ticket, context);
    }
}

/// Shows the problem of each bank that `is_relevant` selects. Returns whether the daemon answered.
pub(super) async fn warn_about_health(is_relevant: impl Fn(&BankHealth) -> bool, context: &mut Context) -> bool {
    let health = async { typed::<NetworkHealth>(&context.client()?.get("health").await?) };
    let Ok(health) = health.await else { return false };
    for bank in health.banks.iter().filter(|bank| is_relevant(bank)) {
        warn(context, &format!("bank '{}' is {}.", brief(&bank.name), bank.problem.as_deref().unwrap_or("cut off")));
    }
    true
}
