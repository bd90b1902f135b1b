//! Finds the dynamic symbols of an ELF file. See elf(5).

use elf::ElfBytes;
use elf::abi::PT_LOAD;
use elf::endian::LittleEndian;

/// A symbol that a library or an executable defines.
pub(crate) struct Symbol<'a> {
    pub(crate) name: &'a str,
    /// The offset from the file's base address.
    pub(crate) offset: u64,
}

/// Returns the dynamic symbols that `file` defines, or `None` if it is not an ELF file with a
/// section for such symbols.
pub(crate) fn dynamic_symbols(file: &[u8]) -> Option<Vec<Symbol<'_>>> {
    let elf = ElfBytes::<LittleEndian>::minimal_parse(file).ok()?;
    let mut segments = elf.segments()?.into_iter();
    let base = segments.find(|segment| segment.p_type == PT_LOAD)?.p_vaddr;

    let (table, names) = elf.dynamic_symbol_table().ok()??;
    let symbols = table
        .iter()
        .filter(|symbol| !symbol.is_undefined())
        .filter_map(|symbol| {
            Some(Symbol {
                name: names.get(symbol.st_name as usize).ok()?,
                offset: symbol.st_value.checked_sub(base)?,
            })
        });
    Some(symbols.collect())
}
