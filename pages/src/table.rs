//! Rows of cells, as HTML, as CSV and as text for a terminal.

use comfy_table::CellAlignment;
use maud::{Markup, Render, html};

use crate::cell::Cell;

pub struct Table {
    /// For screen readers.
    name: &'static str,
    columns: Vec<Column>,
    rows: Vec<Vec<Cell>>,
}

struct Column {
    title: &'static str,
    is_number: bool,
    shown: Shown,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Shown {
    Always,
    OnWideScreens,
    InCsv,
    AtEndOfCsv,
}

impl Table {
    /// Marks before a title: `~` leaves the column out on a phone, `!` shows it only in CSV, `+` only
    /// in CSV and after the currency, and then `>` aligns it to the right.
    pub fn new(name: &'static str, titles: &[&'static str]) -> Self {
        let column = |marked: &&'static str| Column {
            title: marked.trim_start_matches(['~', '!', '+', '>']),
            is_number: marked.contains('>'),
            shown: match marked.bytes().next() {
                Some(b'~') => Shown::OnWideScreens,
                Some(b'!') => Shown::InCsv,
                Some(b'+') => Shown::AtEndOfCsv,
                _ => Shown::Always,
            },
        };
        Self { name, columns: titles.iter().map(column).collect(), rows: Vec::new() }
    }

    pub fn push(&mut self, row: impl Into<Vec<Cell>>) {
        self.rows.push(row.into());
    }

    pub const fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// The table, or this text if it has no rows.
    pub fn or(&self, empty: impl Render) -> Markup {
        html! { @if self.is_empty() { p.empty { (empty) } } @else { (self) } }
    }

    /// If it has money, a column with the currency follows those of the page.
    pub fn csv(&self) -> Vec<u8> {
        let currency = |row: &[Cell]| row.iter().find_map(|cell| cell.currency.clone());
        let has_money = self.rows.iter().any(|row| currency(row).is_some());
        let place = self.columns.iter().take_while(|it| it.shown != Shown::AtEndOfCsv).count();
        let line = |mut cells: Vec<String>, currency: Option<String>| {
            if has_money {
                cells.insert(place, currency.unwrap_or_default());
            }
            cells
        };
        let titles =
            self.columns.iter().map(|column| column.title.to_lowercase().replace(' ', "_"));
        let mut lines = vec![line(titles.collect(), Some("currency".to_owned()))];
        for row in &self.rows {
            lines.push(line(row.iter().map(|cell| cell.csv.clone()).collect(), currency(row)));
        }
        let mut writer = csv::Writer::from_writer(Vec::new());
        for line in lines {
            writer.write_record(line).expect("each row has a cell for each column");
        }
        writer.into_inner().expect("memory can be written")
    }

    /// Without control characters, which a terminal would obey.
    pub fn text(&self) -> String {
        let mut table = comfy_table::Table::new();
        table.load_style(comfy_table::presets::NOTHING);
        table.set_header(self.visible(&self.columns).map(|(it, _)| it.title.to_uppercase()));
        for row in &self.rows {
            table.add_row(self.visible(row).map(|(_, it)| it.text.replace(char::is_control, "?")));
        }
        for (shown, (column, _)) in table.column_iter_mut().zip(self.visible(&self.columns)) {
            shown.set_padding((0, 2));
            if column.is_number {
                shown.set_cell_alignment(CellAlignment::Right);
            }
        }
        table.trim_fmt() + "\n"
    }

    fn visible<'a, T>(&'a self, row: &'a [T]) -> impl Iterator<Item = (&'a Column, &'a T)> {
        self.columns
            .iter()
            .zip(row)
            .filter(|(column, _)| !matches!(column.shown, Shown::InCsv | Shown::AtEndOfCsv))
    }
}

impl Column {
    const fn class(&self) -> Option<&'static str> {
        match (self.is_number, self.shown) {
            (true, Shown::OnWideScreens) => Some("n wide"),
            (true, _) => Some("n"),
            (false, Shown::OnWideScreens) => Some("wide"),
            (false, _) => None,
        }
    }
}

impl Render for Table {
    fn render(&self) -> Markup {
        html! { div.table role="group" aria-label=(self.name) tabindex="0" { table {
            thead { tr { @for (column, _) in self.visible(&self.columns) {
                th scope="col" class=[column.class()] { (column.title) }
            } } }
            tbody { @for row in &self.rows { tr { @for (column, cell) in self.visible(row) {
                td class=[column.class()] { (cell) }
            } } } }
        } } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cell::{number, text};

    #[test]
    fn a_users_text_stays_text_in_every_form() {
        let mut table = Table::new("Test", &["Full name", "~>Count", "!Id"]);
        table.push([text("=A1(\"<b>\u{1b}"), number(1_200), text("hidden")]);
        let html = table.render().0;
        assert!(html.contains("<td>=A1(&quot;&lt;b&gt;") && !html.contains("hidden"), "{html}");
        let csv = String::from_utf8(table.csv()).unwrap();
        assert_eq!(csv, "full_name,count,id\n\"'=A1(\"\"<b>\u{1b}\",1200,hidden\n");
        assert_eq!(table.text(), "FULL NAME  COUNT\n=A1(\"<b>?  1,200\n");
    }
}
