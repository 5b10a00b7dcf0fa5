//! Decides what a lesson may say, and who may read it. See `docs/concepts/security.md`.
//!
//! [`run_policy`], [`sanitize`] and [`readers`] make the decisions. Applying them to a lesson that is about to be
//! stored belongs in `ingest`.
//!
//! # Vocabulary
//!
//! - A *caller* is whom an agent works for. If that is a customer, the lessons of the run must lose the caller's data.
//!   [`run_policy`] decides this for each run.
//! - The *operator* runs the agent, and wrote its system prompt and tool definitions.
//! - A *supplied value* is one that was given to a program, such as an option's argument. It may be a secret.
//! - A bank's *strictness* says how much [`sanitize`] removes: only secrets, also what identifies a customer, or every
//!   uncommon word of a customer's.
//! - A lesson's *source* is where it came from, and a bank's *readers* are those who can receive its lessons.
//!   [`readers`] compares the two whenever a lesson is shared.
//! - A *personal* lesson is about its user, and stays on that user's node.
//!
//! # Example
//!
//! Behind a new fleet's gateway, a tool returns `"holder_name": "Maud Wenlock"` for order W2378. The model that reads
//! the run drafts "Book Maud Wenlock's damaged parcel W2378 to the reserve account".
//!
//! 1. [`run_policy::RunPolicy`] takes every caller of a gateway for a customer.
//! 2. The bank's strictness is `Identifiers`, so [`sanitize`] finds the name and the order's id in the draft. "Damaged
//!    parcel" and "reserve account" are ordinary words, and may stay.
//! 3. The crate `writer` objects, and the model answers "Book a damaged parcel to the reserve account".
//! 4. That text loses nothing, so it is stored and reaches the other sites. Had the model insisted on the name, the
//!    lesson would wait on this node for a person's review.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

pub mod readers;
mod run_policy;
mod sanitize;

pub use self::{
    readers::{
        LessonSource, Readers, Withheld,
        public::{self, PublicRole},
    },
    run_policy::{BankUse, CODING, RunKind, RunPolicy, SharedImports, recorded_name},
    sanitize::{
        altered,
        audit::{is_automatic, private_values_of},
        caller::{Caller, GATEWAY_AGENT},
        caller_details::{about_shared_caller, personal_values},
        calls::is_local_work,
        conversation::{
            mask_message, mask_prompt, mask_step, redact_name, redact_prompt, redact_step, restore_proposed,
        },
        identifiers::{memo::RunMemo, short_ids::ids_in_code},
        injected::{BLOCK_START, INVITATION_START, REQUEST_START, RETRACTION_START, strip_injected},
        judgement::WordJudgement,
        marker::{find, id_markers, markers_of},
        operator::{Operator, PromptAndTools},
        passages::redacted_passages,
        passwords::{TypedPassword, is_masked_form, mark_passwords, mask_pending_script, typed_by_script},
        placeholder,
        redactions::{Redactions, SUPPLIED_VALUE, redact_run, redacted},
        reference::{count_holes, resolve_references},
        render::{replace_value, without_markers},
        routine::{
            self, Wording,
            lexer::{JsToken, JsTokenKind, SUBSTITUTION, tokens},
        },
        span::PrivacyReason,
        strictness::Strictness,
        supplied::{
            Supplied,
            answers::{AnsweredCase, Answers},
            notes::NoteSubject,
            recent::{RecentValue, RecentValues},
        },
        tool_names::{documented_names, is_lookup},
        words::{WordList, among, is_function_word, is_listed, pieces},
    },
};
