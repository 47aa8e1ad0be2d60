subdir('net')
subdir('producer')
subdir('consumer')
