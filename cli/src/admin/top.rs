//! `top`: the operator's screen in a terminal.

use std::io::{IsTerminal as _, stdout};
use std::path::Path;

use anyhow::Result;
use tributary_pages::Top;

use crate::cluster::layout::Layout;
use crate::connect::connect;
use crate::output::write;
use crate::signals::stop_signal;

/// The other screen, without cursor and without wrapping of lines; and back.
const ENTER: &str = "\x1b[?1049h\x1b[?25l\x1b[?7l";
const LEAVE: &str = "\x1b[?7h\x1b[?25h\x1b[?1049l";

/// With `once`, or if the output is no terminal, it prints one screen.
pub async fn run(root: &Path, once: bool) -> Result<()> {
    let top = Top::start(&connect(root).await?, Layout::new(root).topology());
    if once || !stdout().is_terminal() {
        top.next().await;
        return write(&top.next().await);
    }
    let stop = stop_signal()?;
    write(ENTER)?;
    let shown = tokio::select! {
        failed = draw(&top) => failed,
        () = stop => Ok(()),
    };
    write(LEAVE).and(shown)
}

async fn draw(top: &Top) -> Result<()> {
    loop {
        let screen = top.next().await;
        let rows = console::Term::stdout().size_checked().map(|(rows, _)| usize::from(rows));
        write(&fitted(&screen, rows.filter(|rows| *rows > 1).unwrap_or(usize::MAX)))?;
    }
}

/// Overwrites the last screen, so that nothing flickers.
fn fitted(screen: &str, rows: usize) -> String {
    let lines: String =
        screen.lines().take(rows - 1).map(|line| format!("{line}\x1b[K\n")).collect();
    let last = match screen.lines().count().saturating_sub(rows - 1) {
        0 => "Ctrl-C ends.".to_owned(),
        more => format!("{more} more lines need a taller window. Ctrl-C ends."),
    };
    format!("\x1b[H{lines}{last}\x1b[J")
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_screen_never_scrolls() {
        let shown = super::fitted("a\nb\nc\nd\n", 3);
        assert_eq!(
            shown,
            "\x1b[Ha\x1b[K\nb\x1b[K\n2 more lines need a taller window. Ctrl-C ends.\x1b[J"
        );
    }
}
