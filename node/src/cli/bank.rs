//! `folklore bank`: create, share and join banks.

use clap::Subcommand;

use super::{
    Context,
    words::{count, fields, short_hash, table},
};
use crate::api::{
    Answer, BankCreateRequest, BankInfo, BankInviteRequest, BankInviteResponse, BankJoinRequest, BankJoinResponse,
    BankListResponse,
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
    },
    /// Print a ticket that lets another node join
    Invite {
        /// Name or id of the bank [default: the one this home owns]
        bank: Option<String>,
    },
    /// Join a bank by ticket, or join a public bank
    Join {
        /// A ticket from 'folklore bank invite', or OWNER/NAME of a public bank to find through the DHT
        ticket: String,
    },
    /// List this node's banks
    List,
}

pub(super) async fn run(command: BankCommand, context: &mut Context) -> Answer<u8> {
    let client = context.client()?;
    match command {
        BankCommand::Create { name, public } => {
            let answer = client.post("bank/create", &BankCreateRequest { name, public }).await?;
            let kind = |bank: &BankInfo| if bank.public { "public bank" } else { "bank" };
            context.show(&answer, |bank: &BankInfo| format!("made {} {} ({})", kind(bank), bank.name, bank.id))?;
        }
        BankCommand::Invite { bank } => {
            let answer = client.post("bank/invite", &BankInviteRequest { bank }).await?;
            // Nothing but the ticket, so that it can go straight into a variable.
            context.show(&answer, |invite: &BankInviteResponse| invite.ticket.clone())?;
        }
        BankCommand::Join { ticket } => {
            let answer = client.post("bank/join", &BankJoinRequest { ticket }).await?;
            context.show(&answer, joined)?;
        }
        BankCommand::List => {
            let answer = client.get("banks").await?;
            context.show(&answer, list)?;
        }
    }
    Ok(0)
}

fn joined(response: &BankJoinResponse) -> String {
    let dialing = if response.dialing.is_empty() { "nobody".to_owned() } else { response.dialing.join("\n") };
    let about = fields(&[("id", &response.bank), ("owner", &response.owner), ("dialing", &dialing)]);
    format!("joined bank {}\n{about}", response.name)
}

fn list(response: &BankListResponse) -> String {
    let row = |bank: &BankInfo| {
        vec![
            bank.name.clone(),
            count(bank.records, "record"),
            count(bank.lessons, "lesson"),
            format!("held {}", short_hash(&bank.held_root)),
            format!("of {}", bank.owner),
            if bank.default { "default" } else { "" }.to_owned(),
            if bank.public { "public" } else { "" }.to_owned(),
            bank.id.clone(),
        ]
    };
    table(&response.banks.iter().map(row).collect::<Vec<_>>())
}
