//! The part of the API that the tools use, independent of the transport.

use serde::{Serialize, de::DeserializeOwned};

use crate::api::{self, Answer, MemoryApi};

/// An API request.
pub(crate) trait Operation: Serialize + Send + Sync + 'static {
    /// The route below `/v1/`.
    const PATH: &str;
    type Response: DeserializeOwned + Send;

    fn apply(self, memory: &impl MemoryApi) -> impl Future<Output = Answer<Self::Response>> + Send;
}

/// Executes API requests.
pub(crate) trait Backend: Send + Sync + 'static {
    fn execute<Q: Operation>(&self, request: Q) -> impl Future<Output = Answer<Q::Response>> + Send;
}

impl<M: MemoryApi> Backend for M {
    async fn execute<Q: Operation>(&self, request: Q) -> Answer<Q::Response> {
        request.apply(self).await
    }
}

macro_rules! operations {
    ($($path:literal: $method:ident($request:ident) -> $response:ident;)*) => {$(
        impl Operation for api::$request {
            const PATH: &str = $path;
            type Response = api::$response;

            async fn apply(self, memory: &impl MemoryApi) -> Answer<Self::Response> {
                memory.$method(self).await
            }
        }
    )*};
}

operations! {
    "context": context(ContextRequest) -> ContextResponse;
    "teach": teach_superseding(SupersedeRequest) -> SupersedeResponse;
    "rate": rate(RateRequest) -> StandingResponse;
    "begin": begin(BeginRequest) -> BeginResponse;
    "step": step(StepRequest) -> StepResponse;
    "resume": resume(ResumeRequest) -> ResumeResponse;
    "end": end(EndRequest) -> EndResponse;
    "induce": induce(InduceRequest) -> InduceResponse;
    "induce/answer": induce_answer(InduceAnswerRequest) -> InduceAnswerResponse;
}
