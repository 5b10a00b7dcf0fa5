//! The ticket of a bank that may be sharded: one ticket for each shard, joined by `+`.

use std::{fmt, str::FromStr};

use folklore_store::storage::shard::ShardName;

use super::ticket::{Ticket, TicketError};

const SEPARATOR: &str = "+";

/// The ticket of an ordinary bank, or tickets for different shards of one bank.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tickets {
    first: Ticket,
    others: Vec<Ticket>,
}

impl Tickets {
    /// The ticket by whose bank the whole is known.
    pub fn first(&self) -> &Ticket {
        &self.first
    }

    /// Ends with the first, because the bank that is joined last becomes the default.
    pub fn in_joining_order(&self) -> impl Iterator<Item = &Ticket> {
        self.others.iter().chain([&self.first])
    }

    pub fn is_expired(&self, now_ms: u64) -> bool {
        self.in_joining_order().any(|ticket| ticket.is_expired(now_ms))
    }

    /// The text of the tickets of a bank's shards.
    pub fn join(texts: &[String]) -> String {
        texts.join(SEPARATOR)
    }
}

impl From<Ticket> for Tickets {
    fn from(first: Ticket) -> Self {
        Self { first, others: Vec::new() }
    }
}

impl fmt::Display for Tickets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.first)?;
        self.others.iter().try_for_each(|ticket| write!(f, "{SEPARATOR}{ticket}"))
    }
}

impl FromStr for Tickets {
    type Err = TicketError;

    fn from_str(text: &str) -> Result<Self, TicketError> {
        let mut parts = text.splitn(ShardName::MAX_COUNT, SEPARATOR);
        let first: Ticket = parts.next().unwrap_or_default().parse()?;
        let others: Vec<Ticket> =
            parts.map(|part| part.parse().or(Err(TicketError::Damaged))).collect::<Result<_, _>>()?;
        let banks: Vec<_> = [&first].into_iter().chain(&others).map(Ticket::bank).collect();
        if !others.is_empty() && banks != first.bank().shards() {
            return Err(TicketError::Damaged);
        }
        Ok(Self { first, others })
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::Keypair;

    use super::*;

    fn text(names: &[&str]) -> String {
        let owner = Keypair::from_seed(&[1; 32]).author();
        let ticket = |name: &&str| Ticket::new(owner, [5; 16], name, Vec::new()).unwrap().to_string();
        Tickets::join(&names.iter().map(ticket).collect::<Vec<_>>())
    }

    #[test]
    fn several_tickets_must_be_all_shards_of_one_bank() {
        for names in [&["team"][..], &["a@2/3"], &["a@1/3", "a@2/3", "a@3/3"]] {
            assert_eq!(text(names).parse::<Tickets>().unwrap().to_string(), text(names));
        }
        for names in [&["a", "b"][..], &["a@1/3", "a@2/3"], &["a@1/2", "b@2/2"], &["a@1/2"; 40]] {
            assert_eq!(text(names).parse::<Tickets>(), Err(TicketError::Damaged));
        }
    }
}
