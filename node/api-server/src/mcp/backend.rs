//! The part of the API that the tools use, independent of the transport.

use folklore_api::{self as api, ApiResult};
use serde::{Serialize, de::DeserializeOwned};

/// An API request.
pub trait Operation: Serialize + Send + Sync + 'static {
    /// The route below `/v1/`.
    const PATH: &str;
    type Response: DeserializeOwned + Send;
}

/// Executes API requests.
pub trait McpBackend: Send + Sync + 'static {
    fn execute<Q: Operation>(&self, request: Q) -> impl Future<Output = ApiResult<Q::Response>> + Send;
}

macro_rules! operations {
    ($($path:literal: $request:ident -> $response:ident;)*) => {$(
        impl Operation for api::$request {
            const PATH: &str = $path;
            type Response = api::$response;
        }
    )*};
}

operations! {
    "context": ContextRequest -> ContextResponse;
    "teach": SupersedeRequest -> SupersedeResponse;
    "rate": RateRequest -> StandingResponse;
    "feedback": FeedbackRequest -> FeedbackResponse;
    "begin": BeginRequest -> BeginResponse;
    "step": StepRequest -> StepResponse;
    "resume": ResumeRequest -> ResumeResponse;
    "end": GradeRequest -> Graded;
    "induce": InduceRequest -> InduceResponse;
    "induce/answer": InduceAnswerRequest -> InduceAnswerResponse;
}
