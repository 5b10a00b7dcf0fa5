//! Decides what a lesson may say, and who may read it. See `docs/concepts/security.md`.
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
//! - A [`personal`] lesson is about its user, and stays on that user's node.
//!
//! # Example
//!
//! Behind a new fleet's gateway, a tool returns `"holder_name": "Maud Wenlock"` for order W2378. The model that reads
//! the run drafts "Book Maud Wenlock's damaged parcel W2378 to the reserve account".
//!
//! 1. [`run_policy::RunPolicy`] takes every caller of a gateway for a customer.
//! 2. The bank's strictness is `Identifiers`, so [`sanitize`] finds the name and the order's id in the draft. "Damaged
//!    parcel" and "reserve account" are ordinary words, and may stay.
//! 3. [`crate::learning`] objects, and the model answers "Book a damaged parcel to the reserve account".
//! 4. That text loses nothing, so it is stored and reaches the other sites. Had the model insisted on the name, the
//!    lesson would wait on this node for a person's review.

pub(crate) mod personal;
pub(crate) mod readers;
pub(crate) mod run_policy;
pub(crate) mod sanitize;
