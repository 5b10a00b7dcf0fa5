//! The rows of the route table: a description of an operation, and its handler.
//!
//! Only parsing and serialising are generic over a row's types. Everything else is compiled once.

use axum::{
    extract::Request,
    http::{Extensions, HeaderMap, Method},
    response::Response,
};
use folklore_api::{ApiError, ApiResult};
use folklore_listener::{HttpReply, LimitedBody, json_response, parse_json, to_json};
use folklore_scope::Environment;
use futures::{FutureExt, future::BoxFuture};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Serialize, de::DeserializeOwned};
use tracing::Instrument;

use super::{
    MAX_BODY_BYTES, budget,
    calls::Calls,
    environments::{self, Treatment},
};
use crate::access::{Access, Action, Authorized, Caller};

type Text = &'static str;
pub(crate) type SchemaFn = fn(&mut SchemaGenerator) -> Schema;

/// The type of a body.
#[derive(Clone, Copy)]
pub(crate) struct Content {
    pub media_type: &'static str,
    pub schema: SchemaFn,
}

impl Content {
    pub fn of<T: JsonSchema>(media_type: &'static str) -> Self {
        Self { media_type, schema: SchemaGenerator::subschema_for::<T> }
    }

    pub fn json<T: JsonSchema>() -> Self {
        Self::of::<T>("application/json")
    }
}

/// What clients need to know about a route.
pub(crate) struct Operation {
    pub method: Method,
    pub path: &'static str,
    pub summary: &'static str,
    pub access: Access,
    /// `None` only for a route that reads, which then sees what the request's environment reaches.
    pub environments: Option<Treatment>,
    pub body_limit: usize,
    /// The name and meaning of each optional request header.
    pub headers: Vec<(&'static str, &'static str)>,
    pub request: Option<Content>,
    pub response: Content,
}

/// A request whose body has not been read.
pub(super) struct Call {
    pub headers: HeaderMap,
    pub body: LimitedBody,
    pub calls: Calls,
}

impl Call {
    pub fn new(route: &Route, request: Request, calls: Calls) -> Self {
        let (parts, body) = request.into_parts();
        Self { headers: parts.headers, body: LimitedBody::new(body, route.operation.body_limit), calls }
    }
}

/// A request with its whole body.
pub(super) struct Input {
    pub headers: HeaderMap,
    pub body: Vec<u8>,
}

type JsonHandler = Box<dyn Fn(Authorized, Input) -> BoxFuture<'static, ApiResult<String>> + Send + Sync>;
type StreamHandler = fn(Authorized, Call) -> BoxFuture<'static, HttpReply>;

enum Handler {
    Public(fn(&Extensions) -> Response),
    /// Returns JSON text, and runs as one of the listener's [`Calls`].
    Json(Action, JsonHandler),
    /// Reads the body itself, and must pass its work to [`Calls`] and [`Authorized::call`].
    Streamed(Action, StreamHandler),
}

pub(super) struct Route {
    pub operation: Operation,
    handler: Handler,
    watch_reads: bool,
    waits_its_turn: bool,
    has_large_response: bool,
}

/// A JSON document that needs no token.
pub(super) fn public<R: JsonSchema>(path: Text, summary: Text, respond: fn(&Extensions) -> Response) -> Route {
    Route::new(path, summary, Content::json::<R>(), Handler::Public(respond))
}

/// A blocking service method without a request.
pub(super) fn get<R>(path: Text, action: Action, summary: Text, call: fn(&Authorized) -> ApiResult<R>) -> Route
where
    R: Serialize + JsonSchema + 'static,
{
    let handler = move |s: Authorized, _: Input| async move { s.blocking(move |s| to_json(&call(s)?)).await }.boxed();
    Route::new(path, summary, Content::json::<R>(), Handler::Json(action, Box::new(handler)))
}

/// A blocking service method.
pub(super) fn post<Q, R>(path: Text, action: Action, summary: Text, call: fn(&Authorized, Q) -> ApiResult<R>) -> Route
where
    Q: DeserializeOwned + JsonSchema + 'static,
    R: Serialize + JsonSchema + Send + 'static,
{
    post_input::<Q, R, _>(path, action, summary, move |s, input| async move {
        s.blocking(move |s| call(s, parse_json(&input.body)?)).await
    })
}

/// Like [`post`], for a method that deletes data and so must work on a full disk.
pub(super) fn deletion<Q, R>(
    path: Text,
    action: Action,
    summary: Text,
    call: fn(&Authorized, Q) -> ApiResult<R>,
) -> Route
where
    Q: DeserializeOwned + JsonSchema + 'static,
    R: Serialize + JsonSchema + Send + 'static,
{
    post_input::<Q, R, _>(path, action, summary, move |s, input| async move {
        s.blocking(move |s| {
            let request: Q = parse_json(&input.body)?;
            s.ingest.store().with_reserve(|| call(s, request))
        })
        .await
    })
}

/// A service method that waits for peers, and so must not occupy a thread.
pub(super) fn post_async<Q, R, F>(path: Text, action: Action, summary: Text, call: fn(Authorized, Q) -> F) -> Route
where
    Q: DeserializeOwned + JsonSchema + Send + 'static,
    R: Serialize + JsonSchema,
    F: Future<Output = ApiResult<R>> + Send + 'static,
{
    post_input::<Q, R, _>(path, action, summary, move |s, input| async move { call(s, parse_json(&input.body)?).await })
}

/// A handler that parses its request of type `Q` itself.
pub(super) fn post_input<
    Q: JsonSchema,
    R: Serialize + JsonSchema,
    F: Future<Output = ApiResult<R>> + Send + 'static,
>(
    path: Text,
    action: Action,
    summary: Text,
    call: impl Fn(Authorized, Input) -> F + Send + Sync + 'static,
) -> Route {
    let handler: JsonHandler = Box::new(move |s, input| {
        let response = call(s, input);
        Box::pin(async move { to_json(&response.await?) })
    });
    Route::new(path, summary, Content::json::<R>(), Handler::Json(action, handler)).request(Content::json::<Q>())
}

/// A handler whose request or response is not one JSON document.
pub(super) fn streamed(path: Text, action: Action, summary: Text, response: Content, call: StreamHandler) -> Route {
    Route::new(path, summary, response, Handler::Streamed(action, call))
}

impl Route {
    fn new(path: Text, summary: Text, response: Content, handler: Handler) -> Self {
        let (access, watch_reads) = match &handler {
            Handler::Public(_) => (Access::Public, false),
            Handler::Json(action, _) | Handler::Streamed(action, _) => (action.access(), action.only_reads()),
        };
        let (method, body_limit) = (Method::GET, MAX_BODY_BYTES);
        let operation = Operation {
            method,
            path,
            summary,
            access,
            environments: None,
            body_limit,
            headers: Vec::new(),
            request: None,
            response,
        };
        Self { operation, handler, watch_reads, waits_its_turn: false, has_large_response: false }
    }

    /// A route uses `POST` if it has a request body, and `GET` otherwise.
    pub fn request(mut self, content: Content) -> Self {
        (self.operation.method, self.operation.request) = (Method::POST, Some(content));
        self
    }

    pub fn environments(mut self, treatment: Treatment) -> Self {
        self.operation.environments = Some(treatment);
        self
    }

    /// Whether the route may change anything.
    #[cfg(test)]
    pub fn writes(&self) -> bool {
        let (Handler::Json(action, _) | Handler::Streamed(action, _)) = &self.handler else { return false };
        let inspects = matches!(action, Action::InspectNode | Action::ReadTidyWork);
        self.operation.method == Method::POST && !action.only_reads() && !inspects
    }

    pub fn body_limit(mut self, bytes: usize) -> Self {
        self.operation.body_limit = bytes;
        self
    }

    pub fn header(mut self, name: Text, meaning: Text) -> Self {
        self.operation.headers.push((name, meaning));
        self
    }

    /// Whether a failure of the database fails a JSON route. By default it does if the route's action only reads.
    pub fn watch_reads(self, watch_reads: bool) -> Self {
        Self { watch_reads, ..self }
    }

    /// Makes a JSON route wait under load, instead of taking the last free calls.
    pub fn in_turn(self) -> Self {
        Self { waits_its_turn: true, ..self }
    }

    /// For a read whose response may have megabytes. It is refused while too many such responses are being sent.
    pub fn large_response(self) -> Self {
        Self { has_large_response: true, ..self }
    }

    pub fn span(&self) -> tracing::Span {
        tracing::info_span!("request", route = %self.operation.path)
    }

    /// Checks the permission before reading the body, so that a refused request is not waited for.
    pub async fn handle(&'static self, mut request: Request, calls: Calls) -> HttpReply {
        let mut extensions = std::mem::take(request.extensions_mut());
        let caller = extensions.remove::<Caller>().ok_or_else(|| ApiError::refused("no token"));
        let call = Call::new(self, request, calls);
        let named = environments::in_header(&call.headers);
        match &self.handler {
            Handler::Public(respond) => Ok(respond(&extensions)),
            Handler::Streamed(action, handler) => handler(self.authorize(caller?, *action, named, &[])?, call).await,
            Handler::Json(action, handler) => {
                let caller = caller?;
                caller.check(*action)?;
                let room = budget::reserve_request(call.body.max_bytes()?).await?;
                let input = Input { headers: call.headers, body: call.body.read_all().await? };
                let services = self.authorize(caller, *action, named, &input.body)?;
                let work = async move {
                    let _room = room;
                    self.run(handler, services, input).await
                };
                let work = work.boxed();
                let text = if self.waits_its_turn {
                    call.calls.run_in_turn(work).await?
                } else {
                    call.calls.run(work).await?
                };
                Ok(json_response(if self.has_large_response { budget::hold_response(text)? } else { text.into() }))
            }
        }
    }

    /// Calls a JSON route without HTTP.
    pub async fn call(&self, caller: Caller, named: Option<Environment>, body: Vec<u8>) -> ApiResult<String> {
        let Handler::Json(action, handler) = &self.handler else { return Err(ApiError::failed("not a JSON route")) };
        let services = self.authorize(caller, *action, named, &body)?;
        self.run(handler, services, Input { headers: HeaderMap::new(), body }).instrument(self.span()).await
    }

    fn authorize(
        &self,
        caller: Caller,
        action: Action,
        named: Option<Environment>,
        body: &[u8],
    ) -> ApiResult<Authorized> {
        let treatment = self.operation.environments.unwrap_or(Treatment::Within);
        caller.authorize(action, treatment.resolve(self.operation.path, named, body)?)
    }

    async fn run(&self, handler: &JsonHandler, services: Authorized, input: Input) -> ApiResult<String> {
        services.call(self.watch_reads, handler(services.clone(), input)).await
    }
}
