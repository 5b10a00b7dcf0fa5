//! What Folklore reads from a user's machine: the [`project`] that a folder belongs to, its [`notes`], and the folders
//! and transcripts of [`coding_agents`].

pub(crate) mod coding_agents;
pub(crate) mod notes;
pub(crate) mod project;
