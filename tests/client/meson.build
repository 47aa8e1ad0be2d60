subdir('producer')
subdir('consumer')
