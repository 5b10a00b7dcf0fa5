//! Reads a user's machine: the [`project`] that a folder belongs to, its [`Dependencies`] and [`notes`], the files that
//! a call has [`touched`], and the folders and transcripts of `coding_agents`.
//!
//! Parsing a transcript belongs in `formats`, and changing a coding agent's settings in `hooks`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod coding_agents;
mod dependencies;
mod glob;
pub mod notes;
pub mod project;
pub mod tool_call;
pub mod touched;
mod used_code;

pub use self::{
    coding_agents::{
        Agent, PROJECT_VARIABLES,
        hook_events::GEMINI_SUBAGENT_TOOL,
        path_variable,
        transcripts::{Survey, find_transcripts, fingerprint},
        transcripts_dir, user_dir, user_folder,
    },
    dependencies::{Dependencies, NamedBanks, VersionInUse, involvement::source_paths},
    notes::{
        instructions::instructions,
        loaded::{MAX_LOADED, loaded_by},
        origin::{hide_project, note_origin, project_of},
    },
    project::{
        Project,
        anchor_warnings::{CorrectWith, warn_of_lost_anchors, with_warnings},
        anchors::{self, Anchor, extract::named_in},
        checkout::{
            Checkout,
            lack::{Cause, Lack, lack_notice},
        },
        history::{MAX_OTHER_NAMES, ProjectHistory},
        opt_out::touches_excluded_folder,
        paths::{Platform, native},
        remote,
        shell::MAX_PATH_BYTES,
        source::{read_git, tracked_lines},
        team_file::TeamFile,
    },
    touched::Touched,
    used_code::UsedCode,
};
