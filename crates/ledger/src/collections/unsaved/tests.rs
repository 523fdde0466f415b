//! Saves a table of numbers again and again, and restores it.

use std::borrow::Cow;

use super::*;

const ROWS_PER_PAGE: u32 = 16;
const ROW_BYTES: usize = 8;

struct Saved {
    rows: Vec<u64>,
    unsaved: Unsaved,
    pages: Prepared,
    random: u64,
}

impl Saved {
    fn new(rows: u32, seed: u64) -> Self {
        let unsaved = Unsaved::new(ROWS_PER_PAGE);
        let mut saved = Self { rows: Vec::new(), unsaved, pages: Prepared::new(), random: seed };
        saved.append(rows);
        saved.checkpoint();
        saved
    }

    fn below(&mut self, limit: usize) -> u32 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        u32::try_from((self.random >> 33) % limit as u64).unwrap()
    }

    fn append(&mut self, count: u32) {
        for _ in 0..count {
            self.unsaved.mark(&[u32::try_from(self.rows.len()).unwrap()]);
            self.rows.push(0);
        }
    }

    /// Rows often return to a value that they had before.
    fn change(&mut self, count: u32, values: usize) {
        for _ in 0..count {
            let row = self.below(self.rows.len());
            self.rows[row as usize] = self.below(values).into();
            self.unsaved.mark(&[row]);
        }
    }

    /// Returns the bytes that it wrote.
    fn checkpoint(&mut self) -> usize {
        let dirty = self.unsaved.take_dirty_pages(&self.rows);
        let mut written = self.unsaved.take_prepared();
        for page in dirty {
            assert!(!written.contains_key(&page));
            self.unsaved.encode_page(&self.rows, page, written.entry(page).or_default());
        }
        let bytes = written.values().map(Vec::len).sum();
        self.pages.append(&mut written);
        self.pages.retain(|_, bytes| !bytes.is_empty());
        bytes
    }

    fn restore(&self) -> Result<(Vec<u64>, Unsaved), InvalidPage> {
        let pages = self.pages.iter().map(|(number, bytes)| (*number, Cow::from(&bytes[..])));
        Unsaved::restore(ROWS_PER_PAGE, pages.collect())
    }

    fn restart(&mut self) {
        let (rows, unsaved) = self.restore().unwrap();
        assert_eq!(rows, self.rows);
        self.unsaved = unsaved;
    }

    fn patches(&self) -> Vec<u32> {
        self.pages.range(FIRST_PATCH_PAGE..).map(|(number, _)| *number).collect()
    }
}

#[test]
fn every_checkpoint_restores_the_rows_whatever_came_between() {
    let mut with_patches = 0;
    for seed in 0..40 {
        let mut saved = Saved::new(40, seed);
        for _ in 0..300 {
            let count = saved.below(12);
            match saved.below(8) {
                0 => saved.append(count),
                1 | 2 => saved.unsaved.prepare(&saved.rows, 60),
                3 | 4 => {
                    saved.checkpoint();
                    assert_eq!(saved.restore().unwrap().0, saved.rows, "seed {seed}");
                    with_patches += usize::from(!saved.patches().is_empty());
                    if count < 3 {
                        saved.restart();
                    }
                }
                _ => saved.change(count, 3),
            }
        }
    }
    assert!(with_patches > 1_000, "{with_patches}");
}

#[test]
fn a_checkpoint_costs_what_changed_and_patches_do_not_pile_up() {
    const ROWS: u32 = 4_000;
    const CHANGED: u32 = 100;
    for restarts in [false, true] {
        let mut saved = Saved::new(ROWS, 1);
        for _ in 0..150 {
            saved.unsaved.prepare(&saved.rows, 1);
            saved.change(CHANGED, 1 << 30);
            assert!(saved.checkpoint() < 4 * CHANGED as usize * ROW_BYTES);
            assert!(saved.patches().len() <= (ROWS / CHANGED * 2 / 3) as usize, "{restarts}");
            if restarts {
                saved.restart();
            }
        }
    }
}

fn with_three_patches() -> Saved {
    let mut saved = Saved::new(4_000, 2);
    for _ in 0..3 {
        saved.unsaved.prepare(&saved.rows, 1);
        saved.change(20, 1 << 30);
        saved.checkpoint();
    }
    assert_eq!(saved.patches(), [0, 1, 2].map(|patch| FIRST_PATCH_PAGE + patch));
    saved
}

#[test]
fn the_numbers_of_patches_begin_again_before_they_overflow() {
    let mut saved = with_three_patches();
    for (old, new) in saved.patches().into_iter().zip(u32::MAX - 2..=u32::MAX) {
        let patch = saved.pages.remove(&old).unwrap();
        saved.pages.insert(new, patch);
    }
    saved.restart();
    for expected in [vec![], vec![FIRST_PATCH_PAGE]] {
        saved.change(20, 1 << 30);
        saved.checkpoint();
        assert_eq!(saved.patches(), expected);
        assert_eq!(saved.restore().unwrap().0, saved.rows);
    }
}

#[test]
fn a_patch_that_is_missing_or_malformed_is_refused() {
    let reason = |patch: Option<Vec<u8>>| {
        let mut saved = with_three_patches();
        saved.pages.remove(&(FIRST_PATCH_PAGE + 1));
        saved.pages.extend(patch.map(|bytes| (FIRST_PATCH_PAGE + 1, bytes)));
        saved.restore().unwrap_err()
    };
    assert_eq!(reason(None).1, "a patch before this one is missing");
    let beyond = [4_000_u32.to_bytes(), 7_u64.to_bytes()].concat();
    assert_eq!(reason(Some(beyond)).1, "the table has no row 4000");
    assert_eq!(reason(Some(vec![0; 11])).0, FIRST_PATCH_PAGE + 1);
}
