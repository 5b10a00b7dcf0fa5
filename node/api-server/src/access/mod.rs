//! Authorisation: what each token may do. See `docs/guides/deployment.md`.
//!
//! Network interfaces never hold a bare `Memory`. The [`Authority`] exchanges a token for a [`Caller`], whose one
//! method checks an [`Action`] against the table in `policy`. Only its result, [`Authorized`], reaches the services,
//! through a view that has the request's environment, and in which other banks do not exist.

pub(crate) mod authorized;
mod logins;
mod policy;
mod substitutions;
pub(crate) mod tokens;

pub(crate) use authorized::{Authority, Authorized, Caller};
pub(crate) use policy::{Access, Action};
