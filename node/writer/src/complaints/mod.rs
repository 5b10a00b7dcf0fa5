//! Has the model find complaints in what a fleet's users say after their agent has acted.
//!
//! The writer reads only a sample of ungraded runs, so a user's "that is not what I asked for" would mostly go unseen.
//! This job reads every such *reply*, and little else, so that it costs a small part of what the agents do.
//!
//! | step | where | what happens |
//! | --- | --- | --- |
//! | note | [`waiting`], [`imported`] | a run with new [`replies`] joins its agent's [`batch`], which names steps and has no text |
//! | queue | the same | a batch becomes a job when it is full, after a wait, or when its import ends |
//! | ask | [`job`], [`question`] | the job reads the replies from their runs, and the model names the complaints |
//! | commit | [`job`] | each complaint becomes feedback on its run, which the writer then reads |

mod batch;
pub(crate) mod imported;
pub(crate) mod job;
mod question;
mod replies;
mod waiting;

pub(crate) use self::{
    batch::Batch,
    job::{ComplaintsJob, ConversationCases},
    waiting::WaitingReplies,
};
