//! Answers: what is sent, as what, and what a browser may do with it.

use std::fs::File;
use std::io::{self, Read as _};
use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use hyper::body::{Body, Frame, SizeHint};
use hyper::header::HeaderValue;
use hyper::{Response, StatusCode};
use maud::Markup;

use super::{guard, pages};

/// So much of a file is in memory for each reader of it.
const CHUNK: usize = 256 << 10;

/// A page.
pub const HTML: &str = "text/html; charset=utf-8";
/// A file as it is.
pub const TEXT: &str = "text/plain; charset=utf-8";

/// An answer on its way.
pub type Answer = Response<ResponseBody>;

/// What is sent.
pub enum ResponseBody {
    /// All of it at once.
    Whole(Option<Bytes>),
    /// A file, as long as it was when it was asked for, as fast as its reader takes it.
    File(io::Take<File>),
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = io::Error;

    fn poll_frame(self: Pin<&mut Self>, _: &mut Context) -> Poll<Option<io::Result<Frame<Bytes>>>> {
        let chunk = match self.get_mut() {
            ResponseBody::Whole(bytes) => bytes.take().map(Ok),
            ResponseBody::File(file) => {
                let mut chunk = vec![0; CHUNK.min(file.limit() as usize)];
                let read = file.read(&mut chunk);
                let read = read.map(|length| {
                    chunk.truncate(length);
                    Bytes::from(chunk)
                });
                // A file that has become shorter ends the connection, which shows it.
                (!matches!(&read, Ok(bytes) if bytes.is_empty())).then_some(read)
            }
        };
        Poll::Ready(chunk.map(|chunk| chunk.map(Frame::data)))
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(match self {
            ResponseBody::Whole(bytes) => bytes.as_ref().map_or(0, |bytes| bytes.len() as u64),
            ResponseBody::File(file) => file.limit(),
        })
    }
}

impl ResponseBody {
    /// Text.
    pub fn text(text: impl Into<Bytes>) -> ResponseBody {
        ResponseBody::Whole(Some(text.into()))
    }

    /// A file.
    ///
    /// # Errors
    /// If its size cannot be read.
    pub fn file(file: File) -> io::Result<ResponseBody> {
        let size = file.metadata()?.len();
        Ok(ResponseBody::File(file.take(size)))
    }
}

/// An answer of a kind, and what a browser may do with it.
pub fn answer(
    status: StatusCode,
    kind: &'static str,
    policy: &'static str,
    body: ResponseBody,
) -> Answer {
    let mut answer = Response::new(body);
    *answer.status_mut() = status;
    let own = [("content-type", kind), ("content-security-policy", policy)];
    for &(name, value) in own.iter().chain(guard::HEADERS) {
        answer
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    answer
}

/// One of our pages.
pub fn shown(markup: Markup) -> Answer {
    answer(
        StatusCode::OK,
        HTML,
        guard::OWN_PAGE,
        ResponseBody::text(markup.into_string()),
    )
}

/// Why there is no answer: a page says so.
#[derive(Debug)]
pub struct Problem(pub StatusCode, pub String);

impl Problem {
    /// Nothing is there.
    pub fn absent() -> Problem {
        let text = "There is no such run or file here. It may have been removed, or it is a link.";
        Problem(StatusCode::NOT_FOUND, text.to_owned())
    }
}

impl From<io::Error> for Problem {
    fn from(error: io::Error) -> Problem {
        Problem(StatusCode::INTERNAL_SERVER_ERROR, error.to_string())
    }
}

impl From<Problem> for Answer {
    fn from(Problem(status, text): Problem) -> Answer {
        let page = pages::problem(status, &text).into_string();
        answer(status, HTML, guard::OWN_PAGE, ResponseBody::text(page))
    }
}
