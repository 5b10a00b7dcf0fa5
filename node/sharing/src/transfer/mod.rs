//! Moves data out of a node and back in: lesson exports, bundles of signed records, and backups of a home.
//!
//! Everything here blocks, and streams its data. Only ids are held in memory.

pub mod armor;
pub mod backup;
pub mod bundle;
pub(crate) mod container;
pub(crate) mod contribution;
pub(crate) mod erasures;
pub(crate) mod export;
pub mod markdown;
pub(crate) mod playbook_contribution;
pub mod replaced;
pub(crate) mod revocations;

use folklore_api::ApiError;

/// Describes an I/O error that prevented `action`.
pub fn cannot(action: impl std::fmt::Display) -> impl Fn(std::io::Error) -> ApiError {
    move |error| {
        let message = format!("cannot {action}: {error}");
        match error.kind() {
            std::io::ErrorKind::NotFound => ApiError::not_found(message),
            std::io::ErrorKind::InvalidData => ApiError::bad_request(message),
            _ => ApiError::failed(message),
        }
    }
}
