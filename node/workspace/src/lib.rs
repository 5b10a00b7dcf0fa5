//! What Folklore reads from a user's machine: the [`project`] that a folder belongs to, its [`notes`], the files that
//! a call has [`touched`], and the folders and transcripts of [`coding_agents`].

pub(crate) mod coding_agents;
pub(crate) mod dependencies;
mod glob;
pub(crate) mod notes;
pub(crate) mod project;
pub(crate) mod tool_call;
pub(crate) mod touched;
pub(crate) mod used_code;
pub(crate) mod wildcards;
