//! `folklore bank invite`.

use std::num::{NonZeroU32, NonZeroU64};

use clap::Args;
use folklore_api::{ApiResult, BankInviteResponse, InviteRequest, Tickets};
use folklore_client::typed;

use crate::cli::{Context, input::seconds, reachability};

#[derive(Debug, Args)]
pub(in crate::cli) struct InviteArgs {
    /// Name or id of the bank [default: the one this node owns]
    bank: Option<String>,
    /// Name the invitation. All nodes that redeem it share one vote
    #[arg(long)]
    name: Option<String>,
    /// Do not let its members teach or rate
    #[arg(long)]
    read_only: bool,
    /// How long it can be redeemed, such as 30m, 12h or 7d
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    expires: Option<NonZeroU64>,
    /// Let only one node redeem it
    #[arg(long, conflicts_with = "uses")]
    single_use: bool,
    /// Let up to N nodes redeem it
    #[arg(long, value_name = "N")]
    uses: Option<NonZeroU32>,
}

pub(super) async fn run(args: InviteArgs, context: &mut Context) -> ApiResult<u8> {
    let InviteArgs { bank, name, read_only, expires, single_use, uses } = args;
    let max_uses = uses.or(single_use.then_some(NonZeroU32::MIN));
    let request = InviteRequest { bank, name, read_only, expires_in_seconds: expires, max_uses };
    print_ticket(&request, context).await
}

pub(super) async fn print_ticket(request: &InviteRequest, context: &mut Context) -> ApiResult<u8> {
    let answer = context.client()?.post("bank/invite", request).await?;
    // Nothing but the ticket on stdout, so that it can go straight into a variable.
    let code = context.show_with_warnings(&answer, |it: &BankInviteResponse| it.ticket.clone())?;
    if let Ok(tickets) = typed::<BankInviteResponse>(&answer)?.ticket.parse::<Tickets>() {
        reachability::warn_about_ticket(tickets.first(), context);
    }
    Ok(code)
}
