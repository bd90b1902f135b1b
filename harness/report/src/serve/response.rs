//! Responses: error pages, streamed files, and the headers that restrict what a browser may do
//! with them.

use std::fs::File;
use std::io::{self, Cursor};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use hyper::StatusCode;
use hyper::body::{Bytes, Frame};
use hyper::header::{self, HeaderName, HeaderValue};
use swelkie_protocol::units::UnitError;
use tokio::io::{AsyncRead, AsyncReadExt as _, ReadBuf};
use tokio::task::JoinError;

use super::pages;

/// The maximum size of the read buffer of each response.
const CHUNK_BYTES: u64 = 256 << 10;

/// The content type of a page.
pub(super) const HTML: &str = "text/html; charset=utf-8";

/// The content security policy of the server's own pages: only its style sheet and its script.
const PAGE_POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; \
     connect-src 'self'; img-src data:; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// The policy of a run's raw files: a unique origin and no scripts.
pub(crate) const RAW_FILE_POLICY: &str =
    "sandbox; default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'";

/// The policy of an HTML report: a unique origin, and an inline script without network access.
pub(crate) const REPORT_POLICY: &str = "sandbox allow-scripts allow-downloads allow-popups allow-modals; \
     default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; \
     img-src data: blob:; font-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The policy of a saved page: a unique origin and no scripts.
pub(crate) const SAVED_PAGE_POLICY: &str = "sandbox; default-src 'none'; \
     style-src 'unsafe-inline'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

/// The headers of every response, unless its handler replaces them.
const SECURITY_HEADERS: [(&str, &str); 7] = [
    ("content-security-policy", PAGE_POLICY),
    ("x-content-type-options", "nosniff"),
    ("referrer-policy", "no-referrer"),
    ("x-frame-options", "DENY"),
    ("cross-origin-resource-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cache-control", "no-store"),
];

pub(super) type Response = hyper::Response<Body>;

/// The content of a response, which is read as fast as the client receives it.
pub(super) struct Body {
    reader: Pin<Box<dyn AsyncRead + Send>>,
    buffer: Vec<u8>,
}

impl hyper::body::Body for Body {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context,
    ) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let body = self.get_mut();
        let mut chunk = ReadBuf::new(&mut body.buffer);
        ready!(body.reader.as_mut().poll_read(context, &mut chunk))?;
        Poll::Ready(match chunk.filled() {
            [] => None,
            bytes => Some(Ok(Frame::data(Bytes::copy_from_slice(bytes)))),
        })
    }
}

/// Returns a response with the security headers and the first `length` bytes of `reader`.
fn stream(
    reader: impl AsyncRead + Send + 'static,
    length: u64,
    content_type: &'static str,
) -> Response {
    let mut response = Response::new(Body {
        reader: Box::pin(reader.take(length)),
        buffer: vec![0; length.min(CHUNK_BYTES) as usize],
    });
    response
        .headers_mut()
        .insert(header::CONTENT_LENGTH, length.into());
    set_header(&mut response, header::CONTENT_TYPE, content_type);
    for (name, value) in SECURITY_HEADERS {
        set_header(&mut response, HeaderName::from_static(name), value);
    }
    response
}

/// Sets a header, replacing its previous value.
fn set_header(response: &mut Response, name: HeaderName, value: &'static str) {
    let value = HeaderValue::from_static(value);
    response.headers_mut().insert(name, value);
}

/// Returns a response with text that the server has produced.
pub(super) fn text(content_type: &'static str, text: impl Into<Bytes>) -> Response {
    let bytes: Bytes = text.into();
    let length = bytes.len() as u64;
    stream(Cursor::new(bytes), length, content_type)
}

/// Streams a file up to its current length; a running test may still append to it.
pub(super) fn stream_file(
    file: File,
    content_type: &'static str,
    policy: &'static str,
) -> io::Result<Response> {
    let length = file.metadata()?.len();
    let mut response = stream(tokio::fs::File::from_std(file), length, content_type);
    set_header(&mut response, header::CONTENT_SECURITY_POLICY, policy);
    Ok(response)
}

/// Streams a report or a saved page, followed by the [links](pages::STORE_LINKS) that lead out of it.
pub(super) fn stream_page(
    page: impl AsyncRead + Send + 'static,
    length: u64,
    policy: &'static str,
) -> Response {
    let links = pages::STORE_LINKS.as_bytes();
    let content = page.take(length).chain(links);
    let mut response = stream(content, length + links.len() as u64, HTML);
    set_header(&mut response, header::CONTENT_SECURITY_POLICY, policy);
    response
}

/// Like [`stream_page`], for a page that is stored in `file`.
pub(super) fn stream_stored_page(file: File, policy: &'static str) -> io::Result<Response> {
    let length = file.metadata()?.len();
    Ok(stream_page(tokio::fs::File::from_std(file), length, policy))
}

/// A failed request. The response is an HTML page with the error's message.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HttpError {
    #[error(
        "The request is addressed to another host. Use the URL that `swelkie serve` printed, \
         or allow your host name with `swelkie serve --listen NAME:PORT`."
    )]
    ForeignHost,
    #[error(
        "The access token is missing or invalid. Open the URL that `swelkie serve` printed, \
         which ends with ?token=…. Each start generates a new token."
    )]
    MissingToken,
    #[error("The server is read-only.")]
    WriteMethod,
    #[error("There is no such run or file. It may have been removed, or it is a symlink.")]
    NotFound,
    #[error("{parameter}: {error}")]
    InvalidTime {
        parameter: &'static str,
        error: UnitError,
    },
    #[error("`from` must be before `to`")]
    EmptyWindow,
    #[error(transparent)]
    UnreadableRun(swelkie_store::archive::Error),
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("This is a bug in Swelkie. Please report the output on its stderr.")]
    Panicked(#[source] JoinError),
}

impl HttpError {
    pub(super) fn into_response(self) -> Response {
        let status = match self {
            HttpError::ForeignHost => StatusCode::MISDIRECTED_REQUEST,
            HttpError::MissingToken => StatusCode::FORBIDDEN,
            HttpError::WriteMethod => StatusCode::METHOD_NOT_ALLOWED,
            HttpError::NotFound => StatusCode::NOT_FOUND,
            HttpError::InvalidTime { .. } | HttpError::EmptyWindow => StatusCode::BAD_REQUEST,
            HttpError::UnreadableRun(_) | HttpError::Io(_) | HttpError::Panicked(_) => {
                StatusCode::INTERNAL_SERVER_ERROR
            }
        };

        let mut response = text(HTML, pages::error(status, &self.to_string()));
        *response.status_mut() = status;
        if status == StatusCode::METHOD_NOT_ALLOWED {
            set_header(&mut response, header::ALLOW, "GET, HEAD");
        }
        response
    }
}
